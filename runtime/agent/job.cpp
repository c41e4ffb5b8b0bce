#include "runtime/agent/job.h"

#include <fmt/core.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <utility>

#include "core/base/fault_point.h"
#include "runtime/environment/container.h"
#include "runtime/worker/inherited_attributes.h"
#include "runtime/worker/library_path.h"

namespace troupe {
namespace {

FaultPoint launch_fails("agent.launch.fail");

constexpr std::size_t kLastErrors = 8;
constexpr kj::Duration kImagePullTimeout = 30 * kj::MINUTES;
constexpr auto kEndPatience = 4 * kj::SECONDS;
constexpr auto kParting = 8 * kj::SECONDS;  // more than a worker takes to end its actors

}  // namespace

Job::Job(Executor& loop, JobDescription description, std::string log, Hooks hooks)
    : loop_(loop), description_(std::move(description)), log_(std::move(log)), hooks_(std::move(hooks)) {}

Job::~Job() noexcept(false) {
  if (cgroup_) cgroup_->remove();
  FileAccessAs as_owner(account());
  if (uses_scratch_directory_) ::rmdir(hooks_.scratch_directory.c_str());  // Only an empty one is removed.
}

void Job::confine(const CgroupLimits& limits) {
  // The job may start again on this node before this object has removed its groups.
  static std::atomic<unsigned> count = 0;
  bool is_first = !cgroup_;
  if (is_first) cgroup_.emplace(fmt::format("job-{}-{}-{}", description_.id, ::getpid(), ++count));
  auto applied = cgroup_->apply(limits);
  if (!applied && is_first) description_.refusal = applied.error();
  if (!applied && !is_first) hooks_.output(*this, applied.error().message, true);
}

void Job::start(std::shared_ptr<WorkerProcess> worker) {
  waiting_.push_back(std::move(worker));
  pump();
}

void Job::pump() {
  if (ended_ || pausing_) return;
  if (launching_ == Launching::off && !waiting_.empty()) prepare_environment();
  while (launching_ == Launching::ready && !pausing_ && !waiting_.empty() &&
         launched_.size() < (retry_.in_trouble() ? 1 : kAtOnce)) {
    auto next = std::move(waiting_.front());
    waiting_.pop_front();
    if (!next->over()) launch(std::move(next));
  }
  if (waiting_.empty() && launched_.empty()) retry_ = {};  // nobody is left whose trouble it was
}

void Job::start_launcher() {
  SpawnOptions options;
  options.executable = executes_ ? hooks_.launcher : program_.executable;
  options.arguments = {executes_ ? hooks_.launcher : description_.executable};
  if (executes_) options.arguments.push_back(description_.executable);
  for (const std::string& entry : description_.environment)
    if (entry.starts_with(kCalledAs)) options.arguments.back() = entry.substr(entry.find('=') + 1);
  for (const auto& argument : description_.arguments) options.arguments.push_back(argument);
  options.environment = environment();
  for (std::string& entry : options.environment)
    if (!program_.preload.empty() && entry.starts_with("LD_PRELOAD=")) entry = program_.preload;
  prepend_library_path(options.environment, program_.library_path);
  // A program that an actor starts belongs to the same cluster.
  if (hooks_.cluster) {
    for (auto& variable : hooks_.cluster()) options.environment.push_back(std::move(variable));
  }
  if (executes_) options.environment.push_back(std::string(kLauncherVariable) + "=" + program_.executable);
  options.directory = working_directory();
  options.account = account();
  options.new_session = options.account.has_value();
  if (cgroup_) options.cgroups = cgroup_->process_files();
  if (executes_ && options.account)
    options.executable = "/proc/self/exe";  // Its path may be closed to users.
  if (describes_container(description_.environment)) {
    if (waiting_.empty()) return;  // The next worker starts the zygote.
    if (auto moved = move_into_container(options); !moved) return refuse_waiting(moved.error());
  }
  Starter::Callbacks callbacks;
  callbacks.ready = [this] {
    launching_ = Launching::ready;
    retry_.succeeded();
    pump();
  };
  callbacks.cannot_fork = [this](int threads) {
    executes_ = switch_ = true;
    std::string reason =
        threads > 1
            ? fmt::format("starts {} threads before main", threads)
            : "obtains a random seed before it creates the Runtime, or has Troupe in a shared library";
    log_.append("0 zygote: ", fmt::format("this program {}, so its workers are executed separately instead "
                                          "of forked, which is slower",
                                          reason));
  };
  callbacks.started = [this](std::uint64_t token, pid_t pid) {
    auto at = launched_.find(token);
    if (at == launched_.end()) return;
    auto worker = std::move(at->second);
    launched_.erase(at);
    running_[pid] = worker;
    retry_.succeeded();
    worker->started(pid);
    pump();
  };
  callbacks.failed = [this](std::uint64_t token, Error why) {
    auto at = launched_.find(token);
    if (at == launched_.end()) return;
    auto worker = std::move(at->second);
    launched_.erase(at);
    not_started(std::move(worker), why);
    pump();
  };
  callbacks.ended = [this](pid_t pid, int wait_status) {
    auto at = running_.find(pid);
    if (at == running_.end()) return;
    auto worker = std::move(at->second);
    running_.erase(at);
    if (WIFEXITED(wait_status) && WEXITSTATUS(wait_status) == kNoRoomStatus && worker->unborn())
      no_room(std::move(worker));
    else
      worker->exited(wait_status);
  };
  callbacks.gone = [this](int wait_status) { launcher_gone(wait_status); };
  callbacks.line = [this](std::string_view line, bool is_error) {
    if (is_error) {
      last_errors_.emplace_back(line);
      if (last_errors_.size() > kLastErrors) last_errors_.pop_front();
    }
    hooks_.output(*this, line, is_error);
  };
  auto started = hooks_.start(std::move(options), std::move(callbacks));
  if (!started) {
    Error error = started.error();
    if (StartRetry::may_pass(error)) return try_later(error);
    bool is_missing = error.kind == ErrorKind::not_found || error.kind == ErrorKind::invalid_argument;
    if (is_missing && description_.manifest.files.empty()) {
      error.message +=
          "; the program or the head uses a release that does not ship programs, so upgrade it or install "
          "the program at the same path on every node";
    }
    return refuse_waiting(error);
  }
  launcher_ = std::move(*started);
  launching_ = Launching::coming;
  last_errors_.clear();
  arm_patience();
}

void Job::arm_patience() {
  loop_.spawn(
      "waiting for a zygote",
      loop_.timer()
          .afterDelay(describes_container(description_.environment) ? kImagePullTimeout : hooks_.patience)
          .then([this, attempt = ++attempt_, alive = std::weak_ptr<int>(alive_)] {
            if (alive.expired() || attempt != attempt_) return;
            if (launching_ != Launching::coming) return;
            too_slow_ = true;
            launcher_->kill_parent();
          }));
}

void Job::launch(std::shared_ptr<WorkerProcess> worker) {
  if (launch_fails.fires()) {
    Error error(ErrorKind::resource_exhausted, "a fault point kept it from starting");
    return not_started(std::move(worker), error);
  }
  WorkerStart start = hooks_.parameters(*worker);
  start.variables = variables_of(*worker);
  if (worker->gpus.size() > 1 && start.devices.find("MIG-") != std::string::npos) {
    hooks_.output(*this,
                  fmt::format("an actor holds several GPUs of node {}, including a MIG instance, and CUDA "
                              "may expose only that instance to its process; request one GPU per actor",
                              start.node_name),
                  true);
  }
  auto ends = launcher_->launch(worker->process, start);
  if (!ends) return not_started(std::move(worker), ends.error());
  launched_[worker->process] = worker;
  worker->kill_group = [this, alive = std::weak_ptr<int>(alive_)](pid_t pid) {
    if (!alive.expired() && launcher_) launcher_->kill(pid);
  };
  worker->launched(std::move(*ends), hooks_.host(*worker));
}

void Job::not_started(std::shared_ptr<WorkerProcess> worker, const Error& why) {
  if (ended_ || worker->dying() || !StartRetry::may_pass(why)) return worker->could_not_start(why);
  worker->wait_again();
  waiting_.push_back(std::move(worker));
  try_later(why);
}

// Its process was there and lacked something. The pause and the patience are its own: others may start well.
void Job::no_room(std::shared_ptr<WorkerProcess> worker) {
  Error why = worker->no_room();
  auto next = worker->start_retry.failed(loop_.timer().now());
  KJ_IF_MAYBE (wait, next) {
    if (!ended_) {
      worker->wait_again();
      resting_.push_back(worker);
      loop_.spawn("trying to start a worker again",
                  loop_.timer().afterDelay(*wait).then([this, worker, alive = std::weak_ptr<int>(alive_)] {
                    if (alive.expired() || std::erase(resting_, worker) == 0) return;
                    waiting_.push_back(worker);
                    pump();
                  }));
      return;
    }
  }
  worker->could_not_start(StartRetry::given_up(why));
}

void Job::try_later(const Error& why) {
  if (pausing_) return;
  bool first = !retry_.in_trouble();
  auto next = retry_.failed(loop_.timer().now());
  KJ_IF_MAYBE (wait, next) {
    if (first) hooks_.output(*this, why.message + "; trying again", true);
    pausing_ = true;
    loop_.spawn("trying to start workers again",
                loop_.timer().afterDelay(*wait).then([this, alive = std::weak_ptr<int>(alive_)] {
                  if (alive.expired()) return;
                  pausing_ = false;
                  pump();
                }));
  } else {
    if (program_.executable.empty()) return refuse_waiting(StartRetry::given_up(why));
    fail_waiting(StartRetry::given_up(why));
  }
}

void Job::launcher_gone(int wait_status) {
  bool was_ready = launching_ == Launching::ready;
  bool retries = std::exchange(switch_, false);
  launcher_->drain();
  Error why = no_launcher(wait_status);
  launching_ = Launching::off;
  ++attempt_;
  auto old = std::shared_ptr<Starter>(std::move(launcher_));
  for (auto& [pid, worker] : std::exchange(running_, {})) {
    orphans_[pid] = worker;
    loop_.spawn("killing an orphaned process",
                old->kill_orphan(pid).then(
                    [this, old, pid = pid, worker = worker, alive = std::weak_ptr<int>(alive_)](int status) {
                      if (!alive.expired()) orphans_.erase(pid);
                      worker->exited(status);
                    }));
  }
  loop_.post([old] {});
  auto lost = std::move(launched_);
  launched_.clear();
  for (auto& [token, worker] : lost) worker->could_not_start(why);
  KJ_IF_MAYBE (waiter, tell_gone_) {
    (*waiter)->fulfill();
    tell_gone_ = nullptr;
  }
  if (ended_) return;
  // A launcher that served and died is replaced; one that never came is an error, but for a program with
  // threads.
  if (was_ready || retries)
    pump();
  else
    fail_waiting(why);
}

void Job::fail_waiting(const Error& why) {
  auto waiting = std::move(waiting_);
  waiting_.clear();
  for (auto& worker : waiting) {
    Error here = why;  // other nodes may have the program and its libraries
    if (std::string node = hooks_.parameters(*worker).node_name; !node.empty() && !ended_)
      here.message = "on node " + node + ": " + why.message;
    worker->could_not_start(std::move(here));
  }
}

Error Job::no_launcher(int wait_status) const {
  std::string text = "the job's program " + description_.executable;
  if (launching_ == Launching::ready) text = "the parent process of the job's workers";
  if (too_slow_) {
    text += " did not create a troupe::Runtime in time: create it at the start of main";
  } else {
    text += " " + describe_exit(wait_status);
    if (launching_ != Launching::ready)
      text += " before it created a troupe::Runtime: create it at the start of main";
  }
  if (!last_errors_.empty()) text += "; last stderr output:";
  for (const auto& line : last_errors_) text += "\n  " + line;
  Error error(ErrorKind::actor_died, text);
  if (!too_slow_) error.wait_status = wait_status;
  return error;
}

kj::Promise<void> Job::end() {
  KJ_IF_MAYBE (end, end_) return end->addBranch();
  ended_ = true;
  Error over(ErrorKind::actor_died, "its job finished");
  fail_waiting(over);
  for (auto& worker : std::exchange(resting_, {})) worker->could_not_start(over);
  std::vector<std::shared_ptr<WorkerProcess>> running, others;
  for (auto& [pid, worker] : running_) running.push_back(worker);
  for (auto& [token, worker] : launched_) others.push_back(worker);
  for (auto& [pid, worker] : orphans_) others.push_back(worker);
  kj::Vector<kj::Promise<void>> parted, gone;
  for (auto& worker : running) {
    worker->end(over);
    parted.add(worker->when_over());
    gone.add(worker->when_over());
  }
  for (auto& worker : others) {
    worker->end(over);
    gone.add(worker->when_over());
  }
  // Their parent's end would take them along.
  auto& end =
      end_.emplace(kj::joinPromises(parted.releaseAsArray())
                       .exclusiveJoin(loop_.timer().afterDelay(kParting))
                       .then([this, gone = kj::joinPromises(gone.releaseAsArray()),
                              alive = std::weak_ptr<int>(alive_)]() mutable -> kj::Promise<void> {
                         if (alive.expired()) return kj::READY_NOW;
                         return end_launcher().then([gone = kj::mv(gone)]() mutable { return kj::mv(gone); });
                       })
                       .fork());
  return end.addBranch();
}

kj::Promise<void> Job::end_launcher() {
  if (!launcher_) return kj::READY_NOW;
  auto paf = kj::newPromiseAndFulfiller<void>();
  tell_gone_ = kj::mv(paf.fulfiller);
  launcher_->end();
  loop_.spawn("stopping a job",
              loop_.timer().afterDelay(kEndPatience).then([this, alive = std::weak_ptr<int>(alive_)] {
                if (!alive.expired() && launcher_) launcher_->kill_parent();
              }));
  return kj::mv(paf.promise);
}

}  // namespace troupe
