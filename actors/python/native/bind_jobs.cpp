// Batch jobs. The client's calls block, so each runs on a thread of its own.
#include <nanobind/stl/chrono.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "actors/python/native/bindings.h"
#include "actors/python/native/mailbox.h"
#include "troupe/jobs.h"

namespace troupe::python {
namespace {

using jobs::Client;
using jobs::Job;
using jobs::JobNumber;
using jobs::Status;
using Timeout = std::optional<std::chrono::milliseconds>;

template <class F>
PyMailbox ask(F question) {
  return run_in_background([question = std::move(question)](const auto&) -> Mailbox::Letter {
    return [answer = question()] { return nb::cast(answer); };
  });
}

// Posts (is_error, bytes) for each piece of output, and then the status.
PyMailbox watch(const Client& client, JobNumber job) {
  return run_in_background([client, job](const std::weak_ptr<Mailbox>& weak) -> Mailbox::Letter {
    Status status = client.watch(job, [&](jobs::OutputStream stream, std::string_view text) {
      auto mailbox = weak.lock();
      if (!mailbox) throw_failure(Error(ErrorKind::cancelled, "the caller has stopped reading the output"));
      mailbox->post([is_error = stream == jobs::OutputStream::error, text = std::string(text)] {
        return nb::make_tuple(is_error, nb::bytes(text.data(), text.size()));
      });
    });
    return [status] { return nb::cast(status); };
  });
}

void bind_job(nb::module_& module) {
  nb::class_<Job> job(module, "Job");
  job.def(nb::init<std::vector<std::string>>());
  auto setter = [&]<class... A>(const char* name, Job& (Job::*set)(A...)) {
    job.def(name, [set](Job& self, A... values) { (self.*set)(values...); });
  };
  setter("name", &Job::name);
  setter("workdir", &Job::workdir);
  setter("upload_workdir", &Job::upload_workdir);
  setter("env", &Job::env);
  setter("pip", &Job::pip);
  setter("image", &Job::image);
  setter("cpus", &Job::cpus);
  setter("gpus", &Job::gpus);
  setter("memory", &Job::memory);
  setter("resources", &Job::resource);
  setter("nodes", &Job::nodes);
  setter("node", &Job::node);
  setter("exclude", &Job::exclude);
  setter("labels", &Job::label);
  setter("queue", &Job::queue);
  setter("priority", &Job::priority);
  setter("estimate", &Job::estimate);
  setter("time_limit", &Job::time_limit);
  setter("grace_period", &Job::grace_period);
  setter("retries", &Job::retries);
  setter("preemptible", &Job::preemptible);
  setter("output", &Job::output);
  setter("error", &Job::error);
  setter("array", &Job::array);
  setter("after", &Job::after);
  setter("after_any", &Job::after_any);
  setter("after_failure", &Job::after_failure);
  setter("hold", &Job::hold);
  job.def("launch", [](Job& self, const std::string& mode) {
    for (JobLaunch known : {JobLaunch::once, JobLaunch::node, JobLaunch::gpu}) {
      if (mode == name_of(known)) return static_cast<void>(self.launch(known));
    }
    throw nb::value_error(("launch must be once, node or gpu, got '" + mode + "'").c_str());
  });
}

}  // namespace

void bind_jobs(nb::module_& module) {
  bind_job(module);
  nb::class_<Status>(module, "JobStatus", "A snapshot of one job.")
      .def_prop_ro("id", &Status::id)
      .def_prop_ro("name", &Status::name)
      .def_prop_ro("array_index", &Status::array_index)
      .def_prop_ro("state", [](const Status& self) { return name_of(self.state()); })
      .def_prop_ro("has_finished", &Status::has_finished)
      .def_prop_ro("exit_status", &Status::exit_status)
      .def_prop_ro("starts", &Status::starts)
      .def_prop_ro("nodes", &Status::nodes)
      .def_prop_ro("message", &Status::message)
      .def("__repr__", [](const Status& self) {
        return "JobStatus(id=" + std::to_string(self.id()) + ", state='" + name_of(self.state()) + "')";
      });
  nb::class_<Client>(module, "JobClient")
      .def(nb::init<const std::string&>())
      .def("submit",
           [](const Client& self, const Job& job) { return ask([self, job] { return self.submit(job); }); })
      .def("status",
           [](const Client& self, JobNumber job) { return ask([self, job] { return self.status(job); }); })
      .def("list", [](const Client& self) { return ask([self] { return self.list(); }); })
      .def("release",
           [](const Client& self, JobNumber job) { return ask([self, job] { return self.release(job); }); })
      .def("stop", [](const Client& self,
                      JobNumber job) { return ask([self, job] { return self.stop(job), true; }); })
      .def(
          "wait",
          [](const Client& self, JobNumber job, Timeout timeout) {
            return ask([self, job, timeout] { return self.wait(job, timeout); });
          },
          nb::arg("job"), nb::arg("timeout").none())
      .def(
          "wait_all",
          [](const Client& self, const std::vector<JobNumber>& all, Timeout timeout) {
            return ask([self, all, timeout] { return self.wait_all(all, timeout); });
          },
          nb::arg("jobs"), nb::arg("timeout").none())
      .def("watch", &watch);
}

}  // namespace troupe::python
