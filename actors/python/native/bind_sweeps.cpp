// The sweeps of troupe.tune: their driver, the worker that calls a Python function for each trial, and their
// directories.
#include <fcntl.h>
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <filesystem>
#include <thread>

#include "actors/api/workers/function_worker.h"
#include "actors/python/native/bindings.h"
#include "actors/python/native/interrupts.h"
#include "actors/sweep/driver.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/drain.h"
#include "actors/sweep/trial/function_observer.h"
#include "actors/sweep/trial/worker.h"
#include "runtime/worker/interpreter.h"

namespace troupe::python {
namespace {

using Controller = Handle<sweep::SweepController>;
using Coordinates = std::vector<std::pair<double, std::optional<double>>>;

// Returns the position in [0, 1) of each parameter that varies, and its value if that is a number.
Coordinates coordinates_of(const sweep::Plan& plan, std::uint32_t trial, const sweep::Point& at) {
  sweep::Parameters values = plan.parameters(trial, at);
  Coordinates out;
  for (std::size_t i = 0; i < at.size(); ++i) out.emplace_back(at[i], sweep::as_number(values.at(i).second));
  return out;
}

// See troupe.tune._trial.run(), which never calls its arguments after it has returned.
void run_python_trial(const Value& experiment, const sweep::Plan& plan, const std::string& directory,
                      const sweep::Assignment& trial, sweep::Link& link) {
  std::string files = sweep::create_trial_directory(directory, trial.trial) + "/files";
  auto report = [&](std::int64_t step, sweep::Metrics metrics) {
    nb::gil_scoped_release released;
    link.report({step, std::move(metrics)});
    return link.directive().kind == sweep::Directive::Kind::proceed && !sweep::node_is_drained();
  };
  sweep::FunctionObserver observer(plan, directory, trial.trial);
  auto observe = [&](const nb::bytes& path, int flags) {
    using Use = sweep::FunctionObserver::Use;
    bool reads = (flags & O_ACCMODE) != O_WRONLY && (flags & O_APPEND) == 0;
    observer.add(path.c_str(), (flags & (O_TRUNC | O_EXCL)) != 0 ? Use::replace
                               : reads                           ? Use::read
                                                                 : Use::append);
  };
  std::string failure;
  {
    Cancelable cancelable(*current().call);
    WithGil gil;
    try {
      failure = nb::cast<std::string>(
          nb::module_::import_("troupe.tune._trial")
              .attr("run")(nb::cpp_function([&] { return to_python(experiment); }), nb::cpp_function(report),
                           nb::cpp_function(observe), trial.trial,
                           coordinates_of(plan, trial.trial, trial.at), files, trial.until));
    } catch (const nb::python_error& error) {
      failure = error.what();
    }
  }
  if (link.is_broken()) throw_failure(Error(ErrorKind::unavailable, "the sweep's controller is unreachable"));
  observer.end(link);
  if (sweep::must_end()) return link.ended(sweep::Ending::interrupted, "the trial was interrupted");
  link.ended(failure.empty() ? sweep::Ending::complete : sweep::Ending::failed, failure);
}

void run_python_trials(const Controller& controller, std::uint32_t worker, const std::string& source,
                       const std::string& directory, const Value& experiment, bool reuses_process) {
  {
    Inside inside;
    expect_own_user(*current().call);
    if (!reuses_process) detail::FunctionWorker::of(current().cell)->take_no_more_functions();
  }
  sweep::run_trials(controller, worker, source, directory,
                    std::bind_front(run_python_trial, std::cref(experiment)), !reuses_process);
}

// The controller's process exits shortly after its driver has ended it or has died, and holds the journal
// until then.
void wait_for_earlier_controller(const std::string& directory) {
  using namespace std::chrono_literals;
  auto deadline = std::chrono::steady_clock::now() + 30s;
  while (!sweep::is_driven(directory) && std::chrono::steady_clock::now() < deadline) {
    try {
      return (void)RecordFile(sweep::journal_of(directory), sweep::kJournalKind, [](std::string_view) {});
    } catch (const AlreadyExists&) {
      std::this_thread::sleep_for(5ms);
    }
  }
}

// One thread at a time may use it.
class SweepDriver {
 public:
  // The trials reserve the custom `resources` besides those of the plan.
  SweepDriver(nb::handle experiment, std::map<std::string, double> resources, bool reuses_processes) {
    Survey survey;
    Value value = to_value(experiment);
    libraries_ = survey.libraries("for_trials");
    state_.get().launch = [value = std::move(value), resources = std::move(resources), reuses_processes](
                              FunctionOptions options, const Controller& controller, std::uint32_t worker,
                              const std::string& source, const std::string& directory) {
      for (const auto& [name, amount] : resources) options.resource(name, amount);
      return submit<&run_python_trials>(options, controller, worker, source, directory, value,
                                        reuses_processes);
    };
  }

  void start(const std::string& directory) {
    State& state = state_.get();
    (void)sweep::is_asked_to_stop(directory);  // Discards a stale stop request.
    without_gil([&] {
      wait_for_earlier_controller(directory);
      state.driver = std::make_unique<sweep::Driver>(directory, state.launch);
    });
    preload_for_functions(libraries_);
  }
  sweep::View turn() {
    return without_gil([&] {
      driver().wait();
      return driver().turn();
    });
  }
  void close(const std::string& why) {
    without_gil([&] { driver().close(why); });
  }
  void release(bool interrupts) {
    WithoutGil released;
    std::unique_ptr<sweep::Driver> last = std::move(state_.get().driver);
    if (!last) return;
    if (interrupts) last->interrupt();
    last->end_controller();
  }

 private:
  struct State {
    sweep::detail::Launch launch;
    std::unique_ptr<sweep::Driver> driver;
  };
  sweep::Driver& driver() { return *state_.get().driver; }

  InSession<State> state_{State()};
  std::string libraries_;
};

// Returns `base`, or a new directory beside it if that has a sweep.
std::string begin_tuner_sweep(const std::string& base, const std::string& text) {
  sweep::PlanSource source{"the Tuner", text, std::filesystem::current_path().string(), {}};
  (void)sweep::read_plan(source);
  bool is_free = std::filesystem::is_directory(base) && !std::filesystem::exists(sweep::journal_of(base));
  std::string directory = is_free ? base : sweep::claim_new_directory(base);
  sweep::begin_sweep(directory, source);
  return directory;
}

// Returns why the sweep names no best trial, or an empty string.
std::string read_sharing(const std::string& directory) {
  return sweep::JournalReader(directory).state().sharing();
}

bool is_sweep_over(const std::string& directory) { return sweep::JournalReader(directory).state().over(); }

nb::list read_trials(const std::string& directory) {
  sweep::JournalReader all(directory);
  nb::list trials;
  for (const sweep::TrialState& trial : all.state().trials())
    trials.append(nb::make_tuple(trial.number, to_string(trial.status), trial.note,
                                 coordinates_of(all.plan(), trial.number, trial.at),
                                 sweep::trial_directory_of(directory, trial.number) + "/files"));
  return trials;
}

void retry_failed_trials(const std::string& directory) {
  sweep::Record record;
  record.kind = sweep::Record::Kind::reopen;
  record.retries_failed = true;
  WithoutGil released;
  wait_for_earlier_controller(directory);
  sweep::amend_sweep(directory, record);
}

}  // namespace

void bind_sweeps(nb::module_& module) {
  using sweep::View;
  nb::class_<View>(module, "SweepView")
      .def_ro("over", &View::over)
      .def_ro("closed", &View::closed)
      .def_ro("update", &View::update)
      .def_ro("max_trials", &View::max_trials)
      .def_ro("failed", &View::failed)
      .def_ro("diverged", &View::diverged)
      .def_ro("stopped", &View::stopped)
      .def_ro("complete", &View::complete)
      .def_prop_ro("running", [](const View& self) { return self.running.size(); })
      .def_prop_ro("best", [](const View& self) { return std::pair(self.best.trial, self.best.best); });
  nb::class_<SweepDriver>(module, "SweepDriver")
      .def(nb::init<nb::handle, std::map<std::string, double>, bool>())
      .def("start", &SweepDriver::start)
      .def("turn", &SweepDriver::turn)
      .def("close", &SweepDriver::close)
      .def("release", &SweepDriver::release);
  module.def("begin_sweep", &begin_tuner_sweep);
  module.def("is_sweep_over", &is_sweep_over);
  module.def("read_trials", &read_trials);
  module.def("read_sharing", &read_sharing);
  module.def("retry_failed_trials", &retry_failed_trials);
  module.def("is_asked_to_stop", &sweep::is_asked_to_stop);
}

}  // namespace troupe::python
