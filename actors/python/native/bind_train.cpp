// The runs of troupe.train: their driver, the actor of a rank, and their storage.
#include <nanobind/stl/map.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>
#include <unistd.h>

#include <atomic>
#include <thread>

#include "actors/python/native/bindings.h"
#include "actors/train/loops/loop_run.h"
#include "core/os/network_interface.h"
#include "runtime/worker/actor_variables.h"
#include "troupe/context.h"
#include "troupe/network.h"
#include "troupe/runtime.h"

namespace troupe::python {

using RankMailboxHandle = Handle<train::RankMailbox>;
using SharedFlag = std::shared_ptr<std::atomic<bool>>;

// A rank's connection to its driver. Any of its threads may use it.
class RankLink {
 public:
  RankLink(RankMailboxHandle mailbox, train::RankAssignment assignment, SharedFlag is_preempted)
      : mailbox_(std::move(mailbox)), own_(std::move(assignment)), is_preempted_(std::move(is_preempted)) {}

  const train::RankAssignment& assignment() const { return own_; }

  train::Directive beat(std::uint64_t next_report,
                        std::vector<std::pair<std::int64_t, std::uint64_t>> collectives, std::string stack) {
    return without_gil([&] {
      return mailbox_
          .call<&train::RankMailbox::post>(train::RankUpdate{own_.rank, next_report, std::move(collectives),
                                                             std::move(stack), *is_preempted_})
          .get();
    });
  }

  // `directory` has this rank's files of a checkpoint, unless it is empty.
  void report(std::uint64_t number, std::string metrics, std::optional<double> loss,
              std::optional<double> score, const std::string& directory, std::string name) {
    WithoutGil released;
    if (!directory.empty()) train::RunStorage::open(own_.storage)->stage(own_.attempt, number, directory);
    train::RankUpdate update{own_.rank, number + 1};
    update.report = {number, std::move(metrics), loss, score, !directory.empty(), std::move(name)};
    mailbox_.tell<&train::RankMailbox::post>(std::move(update));
  }

  void end(std::uint64_t next_report, std::pair<std::int64_t, std::uint64_t> collectives,
           std::string traceback, bool may_follow_a_peer, const nb::bytes& value) {
    const std::string bytes(value.c_str(), value.size());
    WithoutGil released;
    train::RankUpdate update{own_.rank, next_report, {collectives}};
    update.end = {std::move(traceback), may_follow_a_peer, put(bytes)};
    mailbox_.tell<&train::RankMailbox::post>(std::move(update));
  }

 private:
  RankMailboxHandle mailbox_;
  train::RankAssignment own_;
  SharedFlag is_preempted_;
};

// Calls troupe.train._rank on the main thread of its process.
class PythonRank {
 public:
  // The process stays for the whole grace period, unless the driver ends it after a checkpoint.
  PythonRank() {
    on_preempt([is_preempted = is_preempted_](std::chrono::milliseconds left) {
      *is_preempted = true;
      std::this_thread::sleep_for(left);
    });
  }

  train::RankPlace place() const {
    const char* gpus = std::getenv(kDevicesVariable);
    train::RankPlace own{
        context().node_name(),     node_address(), ::getpid(), 0, gpus != nullptr ? gpus : "",
        to_string(context().job())};
    own.port = call_python<int>("listen", own.address, interface_of_host(own.address));
    return own;
  }

  void run(const RankMailboxHandle& mailbox, const train::RankAssignment& assignment,
           const Value& work) const {
    RankLink link(mailbox, assignment, is_preempted_);
    call_python<bool>("run", std::move(link), [&] { return to_python(work); });
  }

 private:
  template <class Result, class... A>
  static Result call_python(const char* function, A&&... arguments) {
    WithGil gil;
    auto convert = []<class T>(T&& argument) {
      if constexpr (std::is_invocable_v<T>)
        return nb::cpp_function(argument);
      else
        return nb::cast(std::forward<T>(argument));
    };
    try {
      return nb::cast<Result>(
          nb::module_::import_("troupe.train._rank").attr(function)(convert(std::forward<A>(arguments))...));
    } catch (const nb::python_error& error) {
      throw_failure(Error(ErrorKind::invalid_argument, error.what()));
    }
  }

  SharedFlag is_preempted_ = std::make_shared<std::atomic<bool>>();
};

}  // namespace troupe::python

template <>
inline constexpr auto troupe::actor<troupe::python::PythonRank> =
    troupe::describe<troupe::python::PythonRank>("troupe.train.Rank")
        .methods<&troupe::python::PythonRank::place, &troupe::python::PythonRank::run>();

namespace troupe::python {
namespace {

const LibraryClasses<PythonRank> python_rank_class;

class PythonRankProcess final : public train::RankProcess {
 public:
  PythonRankProcess(const ActorOptions& options, const std::vector<Value>& work)
      : actor_(spawn<PythonRank>(options)), work_(work) {}
  ~PythonRankProcess() override { (void)actor_.kill(); }

  Future<train::RankPlace> place() override { return actor_.call<&PythonRank::place>(); }
  Future<void> run(const RankMailboxHandle& mailbox, const train::RankAssignment& assignment) override {
    return actor_.call<&PythonRank::run>(mailbox, assignment, work_.at(assignment.rank));
  }

 private:
  Handle<PythonRank> actor_;
  const std::vector<Value>& work_;
};

train::LoopOptions loop_options_of(nb::handle given) {
  train::LoopOptions options;
  auto read = [&]<class T>(const char* name, T& member) { member = nb::cast<T>(given[name]); };
  read("storage", options.storage);
  read("min_ranks", options.min_ranks);
  read("max_ranks", options.max_ranks);
  read("resources", options.resources);
  read("max_failures", options.max_failures);
  read("timeout_ms", options.timeout_ms);
  read("kept_checkpoints", options.kept_checkpoints);
  options.gang = with_strategy({}, nb::cast<std::string>(given["strategy"]))
                     .require_topology(nb::cast<std::string>(given["require_topology"]))
                     .prefer_topology(nb::cast<std::string>(given["prefer_topology"]));
  return options;
}

nb::bytes bytes_of_object(const ObjectRef<std::string>& object) {
  const std::string bytes = without_gil([&] {
    try {
      return object ? std::string(*object.get()) : std::string();
    } catch (const Failure&) {
      return std::string();  // Its node is lost.
    }
  });
  return nb::bytes(bytes.data(), bytes.size());
}

// One thread at a time may use it.
class PythonLoopRun final : private train::RankLauncher {
 public:
  // `make_work` takes the number of ranks, and returns what each one gets.
  PythonLoopRun(nb::handle options, nb::handle make_work, std::map<std::string, std::string> variables)
      : make_work_(nb::borrow(make_work)), variables_(std::move(variables)) {
    train::LoopOptions converted = loop_options_of(options);
    without_gil([&] {
      state_.get().run =
          std::make_unique<train::LoopRun>(std::move(converted), static_cast<RankLauncher&>(*this));
    });
  }

  nb::object next() {
    const std::optional<train::LoopEvent> event = without_gil([&] { return state_.get().run->next(); });
    if (!event) return nb::none();
    nb::list failures;
    for (const train::RankFailure& one : event->failures)
      failures.append(nb::make_tuple(one.rank, bytes_of_object(one.exception)));
    return nb::make_tuple(event->metrics, event->checkpoint, failures, event->description, event->is_final);
  }
  nb::bytes returned_value() { return bytes_of_object(state_.get().run->returned_value()); }
  void close() {
    without_gil([&] { state_.get().run.reset(); });
    state_.get().work.clear();
  }

 private:
  struct State {
    std::vector<Value> work;
    std::unique_ptr<train::LoopRun> run;
  };

  std::unique_ptr<train::RankProcess> start(ActorOptions options) override {
    for (const auto& [name, value] : variables_) options.env(name, value);
    options.on_failure([](const ActorFailure&) {});  // The run learns of a death from its call.
    return std::make_unique<PythonRankProcess>(options, state_.get().work);
  }
  void begin_attempt(std::size_t ranks) override {
    WithGil gil;
    state_.get().work.clear();
    for (nb::handle work : make_work_(ranks)) state_.get().work.push_back(to_value(work));
  }

  nb::object make_work_;
  std::map<std::string, std::string> variables_;
  InSession<State> state_{State()};
};

nb::list read_checkpoints(const std::string& place) {
  std::optional<std::string> text;
  {
    nb::gil_scoped_release released;
    text = train::RunStorage::open(place)->read_index();
  }
  nb::list entries;
  for (const auto& entry :
       (text ? train::CheckpointIndex::parse(*text, place) : train::CheckpointIndex()).entries)
    entries.append(nb::make_tuple(entry.name, entry.metrics));
  return entries;
}

}  // namespace

void bind_train(nb::module_& module) {
  using train::Directive;
  using train::RankAssignment;
  nb::class_<RankAssignment>(module, "RankAssignment")
      .def_ro("rank", &RankAssignment::rank)
      .def_ro("ranks", &RankAssignment::ranks)
      .def_ro("local_rank", &RankAssignment::local_rank)
      .def_ro("local_ranks", &RankAssignment::local_ranks)
      .def_ro("node_rank", &RankAssignment::node_rank)
      .def_ro("first_address", &RankAssignment::first_address)
      .def_ro("first_port", &RankAssignment::first_port)
      .def_ro("gpus_of_node", &RankAssignment::gpus_of_node)
      .def_ro("checkpoint", &RankAssignment::checkpoint)
      .def_ro("first_report", &RankAssignment::first_report);
  nb::class_<Directive>(module, "Directive")
      .def_ro("wants_checkpoint", &Directive::wants_checkpoint)
      .def_ro("next_report", &Directive::next_report)
      .def_ro("clock_ms", &Directive::clock_ms);
  nb::class_<RankLink>(module, "RankLink")
      .def_prop_ro("assignment", &RankLink::assignment)
      .def("beat", &RankLink::beat)
      .def("report", &RankLink::report, nb::arg(), nb::arg(), nb::arg().none(), nb::arg().none(), nb::arg(),
           nb::arg())
      .def("end", &RankLink::end);
  nb::class_<PythonLoopRun>(module, "LoopRun")
      .def(nb::init<nb::handle, nb::handle, std::map<std::string, std::string>>())
      .def("next", &PythonLoopRun::next)
      .def("returned_value", &PythonLoopRun::returned_value)
      .def("close", &PythonLoopRun::close);
  module.attr("tick_ms") = train::kTickMs;
  module.def("read_checkpoints", &read_checkpoints);
  module.def("download_checkpoint", [](const std::string& place, const std::string& directory) {
    nb::gil_scoped_release released;
    train::RunStorage::open(place)->download(directory);
  });
}

}  // namespace troupe::python
