#include "runtime/agent/agent_state.h"

#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "core/base/fault_point.h"
#include "core/base/log.h"
#include "core/config/home.h"
#include "core/control/kj_error.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "runtime/agent/line_reader.h"
#include "runtime/agent/servants.h"
#include "runtime/agent/tasks/task_host.h"

namespace troupe {
namespace {

FaultPoint crash_after_place("agent.crash.after_place"), crash_in_destroy("agent.crash.in_destroy");

constexpr std::size_t kOldLogs = 1000;  // of jobs that have ended, while the disk has room for them
constexpr std::size_t kFewLogs = 20;
constexpr std::uintmax_t kLeastFree = std::uintmax_t{1} << 30;
// A Unix socket's path has 107 bytes; workers add a file name.
constexpr std::size_t kLongestFolder = 80;

// Returns the logs that earlier agents have left, the oldest first.
std::deque<std::string> existing_logs(const std::string& directory) {
  std::set<std::pair<std::filesystem::file_time_type, std::string>> by_age;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code gone; at->path().extension() == ".log")
      by_age.emplace(at->last_write_time(gone), at->path());
  }
  std::deque<std::string> paths;
  for (const auto& entry : by_age) paths.push_back(entry.second);
  return paths;
}

}  // namespace

AgentState::AgentState(Executor& loop, NodeAgent::Options options)
    : loop_(loop),
      options_(std::move(options)),
      host_id_(options_.host_id),
      name_(options_.name),
      journal_home_(options_.journals, options_.state + "/journals"),
      journals_(loop, options_.state + "/journals",
                [this](std::uint64_t actor) { return actors_.count(actor) > 0; }),
      events_(loop, [this](std::uint64_t report) { this->recorded(report); }),
      memory_(loop, options_.memory, workers_),
      watch_(loop, options_.worker_silence / WorkerWatch::kRounds, workers_) {
  if (options_.launcher.empty()) options_.launcher = own_executable();
}

AgentState::~AgentState() noexcept(false) {
  std::error_code ignored;
  if (!sockets_.empty()) std::filesystem::remove_all(sockets_, ignored);
}

Result<void> AgentState::prepare() {
  if (!sockets_.empty()) return {};  // a join that failed comes again
  if (auto made = make_private_directory(options_.state); !made) return made.error();
  logs_ = options_.state + "/logs";
  if (auto made = make_private_directory(logs_); !made) return made.error();
  old_logs_ = existing_logs(logs_);
  std::string sockets = options_.state + "/sockets";
  if (sockets.size() > kLongestFolder) {
    char name[] = "/tmp/troupe-sockets-XXXXXX";
    if (::mkdtemp(name) == nullptr) return system_error(errno, "cannot create a directory in /tmp");
    sockets = name;
  } else {
    std::error_code ignored;
    std::filesystem::remove_all(sockets, ignored);
    if (auto made = make_private_directory(sockets); !made) return made.error();
  }
  auto random = Token::random();
  if (!random) return random.error();
  users_sockets_ = "@troupe-" + random->hex().substr(0, 16);
  sockets_ = std::move(sockets);
  if (name_.empty()) {
    name_ = journal_home_.choose_name(options_.default_name);
    chose_name_ = !name_.empty();
  }
  memory_.start();
  watch_.start();
  return {};
}

bool AgentState::drop_chosen_name() {
  if (!std::exchange(chose_name_, false)) return false;
  journal_home_.release();
  name_.clear();
  return true;
}

void AgentState::set_tasks(std::unique_ptr<node_tasks::TaskHost> tasks) { tasks_ = std::move(tasks); }

std::vector<pid_t> AgentState::surviving_processes() const {
  return tasks_ ? tasks_->surviving_processes() : std::vector<pid_t>();
}

void AgentState::joined(wire::Membership::Client membership) {
  if (tasks_) tasks_->reporter().connect(membership);
  membership_ = membership;
  journals_.watch(membership);
  for (auto& [directory, keeper] : user_journals_) keeper.watch(membership);
  events_.connect(kj::mv(membership));
  for (auto& [id, worker] : workers_) open_session(*worker);
  end_unknown_actors();
}

void AgentState::named(std::uint64_t node, std::string name) {
  node_ = node;
  name_ = std::move(name);
  journals_.move_to(journal_home_.directory_of(name_));
  is_named_ = true;
  for (Command& command : std::exchange(commands_, {})) {
    auto done = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(command.done));
    loop_.spawn("running a command from the head",
                command.run().then([done] { (*done)->fulfill(); },
                                   [done](kj::Exception&& failure) { (*done)->reject(kj::mv(failure)); }));
  }
}

kj::Promise<void> AgentState::in_order(std::uint64_t heads_lost, kj::Function<kj::Promise<void>()> command) {
  if (heads_lost != heads_lost_) {
    return kj_exception(Error(ErrorKind::unavailable, "this node has disconnected from that head"));
  }
  if (is_named_) return command();
  auto paf = kj::newPromiseAndFulfiller<void>();
  commands_.push_back({kj::mv(command), kj::mv(paf.fulfiller)});
  return kj::mv(paf.promise);
}

void AgentState::head_lost() {
  if (tasks_) tasks_->reporter().disconnect();
  events_.disconnect();
  membership_ = nullptr;
  is_named_ = false;
  ++heads_lost_;
  commands_.clear();
}

std::vector<std::uint64_t> AgentState::job_ids() const {
  std::vector<std::uint64_t> ids;
  for (auto& [id, job] : jobs_) {
    if (!job->ended()) ids.push_back(id);
  }
  return ids;
}

kj::Promise<void> AgentState::finish_endings() {
  kj::Vector<kj::Promise<void>> done;
  for (auto& [id, job] : jobs_) {
    if (job->ended()) done.add(end_job(id));
  }
  return kj::joinPromises(done.releaseAsArray());
}

void AgentState::remember_end(std::uint64_t actor, std::uint32_t incarnation) {
  ended_[actor] = incarnation;
  endings_.push_back({events_.next_report(), actor, incarnation});
}

void AgentState::recorded(std::uint64_t report) {
  std::erase_if(ended_processes_, [report](const auto& one) { return one.second <= report; });
  for (; !endings_.empty() && endings_.front().report <= report; endings_.pop_front()) {
    auto at = ended_.find(endings_.front().actor);
    if (at != ended_.end() && at->second == endings_.front().incarnation) ended_.erase(at);
  }
}

void AgentState::start_job(JobDescription description) {
  if (stopping_ || jobs_.count(description.id) > 0) return;
  auto weak = weak_from_this();
  Job::Hooks hooks;
  const std::optional<JobOwner> owner = description.owner;
  if (owner) keep_journals_of(*owner);
  hooks.parameters = [this, owner](const WorkerProcess& worker) {
    WorkerStart start = parameters_of(worker);
    if (owner) start_as_owner(*owner, start);
    return start;
  };
  hooks.host = [weak](const WorkerProcess& worker) -> wire::WorkersAgent::Client {
    return kj::heap<WorkersAgentServant>(weak, worker.process);
  };
  hooks.output = [this](Job& job, std::string_view line, bool is_error) { zygote_line(job, line, is_error); };
  hooks.start = options_.starter;
  hooks.patience = options_.patience;
  hooks.launcher = options_.launcher;
  hooks.cluster = [this, token = owner ? owner->token : options_.token.text()] {
    std::string head = options_.head ? options_.head() : "";
    return head.empty() ? std::vector<std::string>()
                        : std::vector{"TROUPE_HEAD=" + head, "TROUPE_TOKEN=" + token};
  };
  auto id = description.id;
  hooks.stage = [this, id, owner](StageRequest request) {
    request.host_id = host_id_;
    return stager_.stage(id, std::move(request), options_.head ? options_.head() : "", owner);
  };
  hooks.scratch_directory = scratch_prefix(owner.value_or(JobOwner())) + std::to_string(id);
  jobs_[id] = std::make_unique<Job>(loop_, std::move(description),
                                    logs_ + "/job-" + std::to_string(id) + ".log", std::move(hooks));
  std::erase(old_logs_, jobs_[id]->log_file().path());
}

void AgentState::place(capnp::List<wire::Placement>::Reader placements) {
  // By process: each worker gets one message.
  std::vector<std::pair<WorkerProcess*, std::vector<wire::Placement::Reader>>> groups;
  std::unordered_map<std::uint64_t, std::size_t> group_of;
  for (auto one : placements) {
    auto actor = one.getSpec().getActor();
    auto incarnation = one.getIncarnation();
    if (auto known = actors_.find(actor);
        known != actors_.end() && known->second.incarnation >= incarnation) {
      tell_alive(actor, known->second);
      continue;
    }
    if (auto ended = ended_.find(actor); ended != ended_.end() && ended->second >= incarnation) continue;
    auto job = jobs_.find(one.getJob());
    if (stopping_ || job == jobs_.end() || job->second->ended()) {
      remember_end(actor, incarnation);
      events_.actor_failed(actor, incarnation,
                           Error(ErrorKind::unavailable,
                                 stopping_ ? "the node is shutting down" : "its job is not on the node"));
      continue;
    }
    if (ended_processes_.count(one.getProcess()) > 0) {
      remember_end(actor, incarnation);
      events_.actor_failed(actor, incarnation, Error(ErrorKind::actor_died, "its process has just exited"));
      continue;
    }
    auto [at, fresh] = group_of.try_emplace(one.getProcess(), groups.size());
    if (fresh) groups.emplace_back(&worker_for(one, *job->second), std::vector<wire::Placement::Reader>());
    groups[at->second].second.push_back(one);
    actors_[actor] = {incarnation, one.getProcess()};
  }
  std::set<std::uint64_t> changed_jobs;
  for (auto& [worker, list] : groups) {
    worker->place(list);
    memory_.end_rest();
    changed_jobs.insert(worker->job);
  }
  for (std::uint64_t job : changed_jobs) confine_job(job);
  for (auto& [worker, list] : groups) {
    if (std::exchange(worker->wanted, true)) continue;
    expect_registration(*worker);
    jobs_[worker->job]->start(worker->shared_from_this());
  }
  crash_after_place.crash(&loop_);
}

kj::Promise<void> AgentState::destroy(const std::vector<WorkerProcess::Placed>& list) {
  crash_in_destroy.crash(&loop_);
  std::unordered_map<std::uint64_t, std::vector<WorkerProcess::Placed>> light;
  kj::Vector<kj::Promise<void>> done;
  for (auto one : list) {
    auto at = actors_.find(one.actor);
    if (at == actors_.end() || at->second.incarnation != one.incarnation) continue;
    auto worker = workers_.find(at->second.process);
    if (worker == workers_.end()) {
      actors_.erase(at);
    } else if (worker->second->light) {
      light[worker->first].push_back(one);
      actors_.erase(at);
    } else {
      auto process = worker->second;  // end() may do so at once and take it out of the map
      process->end(Error(ErrorKind::actor_died, "it was terminated on request"));
      done.add(process->when_over());
    }
  }
  for (auto& [process, actors] : light) done.add(workers_[process]->destroy(actors));
  memory_.end_rest();
  return kj::joinPromises(done.releaseAsArray());
}

kj::Promise<std::optional<Error>> AgentState::check_program(std::uint64_t id) {
  auto at = jobs_.find(id);
  if (at == jobs_.end() || at->second->ended())
    return kj_exception(Error(ErrorKind::not_found, fmt::format("job {} is not running on this node", id)));
  confine_job(id);
  return at->second->check_program(name_);
}

kj::Promise<void> AgentState::end_job(std::uint64_t id) {
  auto at = jobs_.find(id);
  if (at == jobs_.end()) return kj::READY_NOW;
  return at->second->end().then([self = shared_from_this(), id] {
    auto job = self->jobs_.find(id);
    if (job == self->jobs_.end()) return;
    job->second->log_file().flush();
    self->old_logs_.push_back(job->second->log_file().path());
    self->forget_logs_of_old_jobs();
    // It may be in the middle of telling of its end.
    self->loop_.post([old = std::shared_ptr<Job>(std::move(job->second))] {});
    self->jobs_.erase(job);
  });
}

kj::Promise<void> AgentState::end_workers(const std::string& reason) {
  if (!jobs_.empty()) log(Level::warning, fmt::format("stopping the node's workers: {}", reason));
  kj::Vector<kj::Promise<void>> done;
  for (auto& [id, job] : jobs_) done.add(end_job(id));
  return kj::joinPromises(done.releaseAsArray());
}

void AgentState::forget_workers() {
  node_ = 0;
  events_.forget();
  actors_.clear();
  ended_.clear();
  ended_processes_.clear();
  endings_.clear();
}

kj::Promise<void> AgentState::end_all(const std::string& reason) {
  stopping_ = true;
  log(Level::info, fmt::format("stopping the node's processes: {}", reason));
  kj::Vector<kj::Promise<void>> done;
  for (auto& [id, job] : jobs_) done.add(job->end());
  auto self = shared_from_this();
  auto gone = kj::joinPromises(done.releaseAsArray()).then([self] { return self->journals_.settle(); });
  return gone.then([self] {
    self->events_.disconnect();
    self->events_.forget();
    self->membership_ = nullptr;
    self->loop_.post([self] {
      self->jobs_.clear();
      self->workers_.clear();
      self->user_journals_.clear();
    });
    if (self->options_.reaps_orphans) kill_children_except(self->surviving_processes());
  });
}

Result<std::string> AgentState::logs(std::uint64_t job, std::uint64_t process, std::uint32_t lines) {
  std::string prefix = process != 0 ? std::to_string(process) + " " : "";
  if (auto at = jobs_.find(job); at != jobs_.end()) return at->second->log_file().tail(prefix, lines);
  std::string path = logs_ + "/job-" + std::to_string(job) + ".log";
  if (::access(path.c_str(), R_OK) != 0) return std::string();
  return LogFile(path).tail(prefix, lines);
}

kj::Promise<void> AgentState::flush_output(std::uint64_t job) {
  kj::Vector<kj::Promise<void>> read;
  for (auto& [id, worker] : workers_) {
    if (worker->job == job) read.add(worker->flush_output());
  }
  return kj::joinPromises(read.releaseAsArray()).then([self = shared_from_this()]() -> kj::Promise<void> {
    self->events_.flush_output();
    // What is asked of a head after a report is answered after it.
    KJ_IF_MAYBE (membership, self->membership_) return membership->heartbeatRequest().send().ignoreResult();
    return kj::READY_NOW;
  });
}

void AgentState::line(WorkerProcess& worker, const WorkerProcess::Line& line) {
  auto job = jobs_.find(worker.job);
  if (job == jobs_.end()) return;
  EventQueue::Source from{worker.job, worker.process, line.is_error};
  if (line.finished) {
    job->second->log_file().append(worker.label + ": ", without_return(line.text));
    flush_logs_later();
    events_.output(from, line.text);
  } else {
    events_.unfinished(from, line.text);
  }
  pace_output(*job->second, worker, line.text.size());
}

// After each window of a job's output, its printing workers are paused until the driver has caught up.
void AgentState::pace_output(Job& job, WorkerProcess& worker, std::size_t bytes) {
  constexpr std::size_t kWindowBytes = 512 << 10, kLineOverhead = 32;
  Job::Printing& printing = job.printing();
  printing.bytes += bytes + kLineOverhead;
  if (printing.bytes < kWindowBytes) return;
  KJ_IF_MAYBE (membership, membership_) {
    worker.set_output_paused(true);
    if (std::exchange(printing.is_awaited, true)) return;
    events_.flush_output();
    auto request = membership->printedRequest();
    request.setJob(worker.job);
    auto resume = [weak = weak_from_this(), id = worker.job] {
      auto self = weak.lock();
      if (!self) return;
      if (auto at = self->jobs_.find(id); at != self->jobs_.end()) at->second->printing() = {};
      for (auto& [process, one] : self->workers_)
        if (one->job == id) one->set_output_paused(false);
    };
    loop_.spawn("waiting for a driver to print",
                request.send().ignoreResult().then(kj::cp(resume), [resume](kj::Exception&&) { resume(); }));
  }
}

void AgentState::zygote_line(Job& job, std::string_view text, bool is_error) {
  job.log_file().append("0 zygote: ", text);
  flush_logs_later();
  events_.output({job.description().id, 0, is_error}, text);
}

void AgentState::flush_logs_later() {
  if (std::exchange(flush_posted_, true)) return;
  loop_.post([weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self) return;
    self->flush_posted_ = false;
    for (auto& [id, job] : self->jobs_) job->log_file().flush();
  });
}

void AgentState::forget_logs_of_old_jobs() {
  std::error_code ignored;
  auto is_full = [&] {
    auto space = std::filesystem::space(logs_, ignored);
    return !ignored && space.available < kLeastFree;
  };
  while (old_logs_.size() > std::min(kOldLogs, options_.kept_task_logs) ||
         (old_logs_.size() > kFewLogs && is_full())) {
    std::filesystem::remove(old_logs_.front(), ignored);
    for (int age = 1; age < LogFile::kFiles; ++age) {
      std::filesystem::remove(old_logs_.front() + "." + std::to_string(age), ignored);
    }
    old_logs_.pop_front();
  }
}

}  // namespace troupe
