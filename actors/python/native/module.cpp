// The module troupe._native: the connection to a cluster, errors, and the other parts.
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>
#include <unistd.h>

#include "actors/api/workers/function_worker.h"
#include "actors/python/native/arrays.h"
#include "actors/python/native/bindings.h"
#include "actors/python/native/host.h"
#include "actors/python/native/mailbox.h"
#include "core/cluster/release.h"
#include "runtime/call/actor_cell.h"
#include "runtime/process/process.h"
#include "runtime/worker/actor_variables.h"
#include "troupe/context.h"
#include "troupe/runtime.h"

namespace troupe::python {
namespace {

// Messages can quote any bytes.
nb::object readable(const std::string& text) {
  return nb::steal(
      PyUnicode_DecodeUTF8(text.data(), static_cast<Py_ssize_t>(text.size()), "backslashreplace"));
}

void bind_errors(nb::module_& module) {
  nb::class_<Error>(module, "Error")
      .def_prop_ro("kind", [](const Error& self) { return static_cast<int>(self.kind); })
      .def_prop_ro("actor", [](const Error& self) { return to_string(self.actor); })
      .def_prop_ro("message", [](const Error& self) { return readable(self.message); })
      .def_prop_ro("type", [](const Error& self) { return readable(self.type); })
      .def_prop_ro("exception",
                   [](const Error& self) { return nb::bytes(self.exception.data(), self.exception.size()); })
      .def_prop_ro("backtrace",
                   [](const Error& self) {
                     nb::list lines;
                     for (const std::string& line : self.backtrace) lines.append(readable(line));
                     return lines;
                   })
      .def_prop_ro("cause", [](const Error& self) {
        return self.cause ? nb::cast(*self.cause, nb::rv_policy::copy) : nb::none();
      });
  nb::register_exception_translator([](const std::exception_ptr& thrown, void*) {
    try {
      std::rethrow_exception(thrown);
    } catch (const ThrowsError& failure) {
      try {
        raise_error(failure.error(), Origin::runtime);
      } catch (nb::python_error& raised) {
        raised.restore();
      }
    }
  });
}

PyMailbox start(std::vector<std::string> worker_command, std::string job_name, std::string troupe_command,
                std::string head, std::vector<std::string> local_cluster,
                const std::vector<nb::bytes>& worker_variables, const nb::bytes& working_directory) {
  StartOptions options{std::move(worker_command), std::move(job_name), std::move(troupe_command),
                       std::move(head), std::move(local_cluster)};
  for (const nb::bytes& entry : worker_variables) options.worker_variables.emplace_back(entry.c_str());
  options.working_directory = working_directory.c_str();
  return run_in_background([options = std::move(options)](const auto&) -> Mailbox::Letter {
    return [connection = connect(options)] {
      begin_session(connection);
      return nb::none();
    };
  });
}

void check_worker_variable(const nb::bytes& name, const nb::bytes& value) {
  if (auto checked = check_variable({name.c_str(), name.size()}, {value.c_str(), value.size()}); !checked)
    throw nb::value_error(("env_vars: " + checked.error().message).c_str());
}

nb::list environment_entries() {
  nb::list entries;
  for (char** entry = environ; *entry != nullptr; ++entry) entries.append(nb::bytes(*entry));
  return entries;
}

// See troupe._runtime.RuntimeContext.
nb::dict identity() {
  nb::dict known;
  known["job_id"] = to_string(Process::get().job());
  known["node"] = Process::get().node_name();
  const ActorCell* cell = current().cell;
  if (detail::FunctionWorker::is_in_this_process()) {
    known["gpus"] = detail::FunctionWorker::gpus_of_this_process();
    return known;
  }
  if (cell == nullptr) return known;
  known["gpus"] = cell->identity().gpus;
  known["actor_id"] = to_string(cell->identity().id);
  known["actor_name"] = cell->identity().name;
  known["incarnation"] = cell->identity().incarnation;
  return known;
}

}  // namespace
}  // namespace troupe::python

NB_MODULE(_native, module) {
  using namespace troupe::python;
  nb::set_leak_warnings(false);  // The package's classes and functions are kept until the process exits.
  module.attr("version") = troupe::Release::current().version;
  module.def("start", &start);
  module.def("shutdown", &end_session);
  module.def("session", &current_session);
  module.def("is_worker", &is_worker);
  module.def("environment", &environment_entries);
  module.def("check_variable", &check_worker_variable);
  module.def("identity", &identity);
  module.def("is_canceled", [] {
    return troupe::current().cell != nullptr && without_gil([] { return troupe::context().cancelled(); });
  });
  bind_errors(module);
  ObjectMemory::bind(module);
  bind_parts(module);
  bind_references(module);
  bind_host(module);
  bind_sweeps(module);
  bind_groups(module);
  bind_callables(module);
  bind_jobs(module);
  bind_cluster(module);
  bind_data(module);
  bind_train(module);
}
