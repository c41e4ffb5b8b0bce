// Runs generated programs that wait for their own new actors, functions, sweeps and jobs, among an endless
// stream of other batch jobs. It checks the rule of docs/design/policy.md that started work can finish.
// TROUPE_SEEDS sets the number of histories.
//
// Programs that hold resources while they wait for more can deadlock in every order of scheduling. In half of
// the histories, all programs could have their largest demand at once, so no deadlock may be reported. In the
// others, a program that stalls must be reported, and one that is reported must not continue by itself.
#include <fmt/core.h>

#include <cstdlib>
#include <deque>
#include <random>

#include "gcs/deadlocks/deadlock_tracker.h"
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

constexpr Time kTick = 1'000;
constexpr Time kDeadline = 3'600'000;      // The work of a history takes a few minutes.
constexpr Time kDeadlockTimeout = 90'000;  // It is longer than any stage and any delay of the scheduler.
constexpr double kNodeCpus = 8, kNodeGpus = 4;

enum class Child : std::uint8_t { actor, placement_group, function, waiting_function, sweep, job };

struct Stage {
  Child child = Child::actor;
  double gpus = 0;  // Every child also needs one CPU.
  Time duration = 0;
  int pieces = 1;
  bool replaces_held = false;  // The program keeps this actor, and then releases the one that it had.
};

// A function worker or a sweep's worker.
struct PoolMember {
  ActorId id;
  Time piece_ends = 0;   // It is 0 between two pieces.
  ActorId awaited = {};  // The actor for which its piece waits.
  JobOpened trial = {};  // The program of its trial.
  std::uint64_t last_id = 0;
};

struct WaitingProgram {
  std::string queue;
  Time begins = 0;
  bool is_batch_job = false;
  std::deque<Stage> stages;
  JobId batch_job = {};
  JobOpened opened = {};
  std::uint64_t last_id = 0;
  bool has_finished = false;
  bool is_reported = false;  // As a part of a deadlock that has not been broken.
  ActorId held = {};
  // The state of the first stage.
  ActorId child = {};
  GangId group = {};
  JobId child_job = {};
  Time child_ends = 0;
  std::vector<PoolMember> members = {};
};

class ProgressHistory {
 public:
  explicit ProgressHistory(unsigned seed)
      : random_(seed), has_queues_(seed % 3 != 0), is_crowded_(seed % 2 == 0) {
    node_count_ = 1 + below(3);
    for (std::size_t i = 0; i < node_count_; ++i) cluster_.add_node(node_name(i), kNodeCpus, kNodeGpus);
    if (has_queues_) {
      Queue limited{.name = "limited", .limit = spec_of(below(2) == 0 ? kNodeCpus : 0, kNodeGpus).resources};
      Queue assured{.name = "assured", .quota = spec_of(0, 2).resources};
      cluster_.apply(SetQueues{0, {{limited, assured}}});
    }
    // Unless the history is crowded, one program needs at most three GPUs and four CPUs at once.
    std::size_t program_count = is_crowded_ ? 2 + below(4) : std::min<std::size_t>(node_count_, 2);
    for (std::size_t i = 0; i < program_count; ++i) add_program(i);
  }

  int broken_deadlocks() const { return broken_deadlocks_; }

  void run() {
    const Time start = cluster_.now;
    Time finished_at = 0;
    while (!testing::Test::HasFailure()) {
      for (WaitingProgram& program : programs_)
        if (cluster_.now >= start + program.begins && !program.has_finished) step(program);
      disturb();
      finish_jobs();
      answer_orders();
      check_limit();
      if (cluster_.now % (2 * kTick) == 0) look_for_deadlocks();
      cluster_.advance(kTick);
      if (finished_at == 0 && std::ranges::all_of(programs_, &WaitingProgram::has_finished))
        finished_at = cluster_.now;
      if (finished_at != 0 && !has_waiting_job_from_before(finished_at)) return;
      if (cluster_.now - start > kDeadline) return report_stall(finished_at != 0);
    }
  }

 private:
  const ControlStore& core() const { return cluster_.core(); }
  std::size_t below(std::size_t count) { return random_() % count; }
  Time seconds_below(std::size_t count) { return kTick * static_cast<Time>(1 + below(count)); }
  double some_gpus() { return static_cast<double>(below(is_crowded_ ? 3 : 2)); }
  static std::string node_name(std::size_t index) { return fmt::format("n{}", index); }
  std::string queue_name(std::size_t index) const {
    return !has_queues_ ? "" : index % 2 == 0 ? "limited" : "assured";
  }

  void add_program(std::size_t index) {
    WaitingProgram program{queue_name(index), seconds_below(20), below(2) == 0};
    program.stages.push_back({Child::actor, some_gpus(), seconds_below(10), 1, true});
    for (std::size_t count = 1 + below(4); count > 0; --count) {
      auto child = static_cast<Child>(below(6));
      program.stages.push_back({child, some_gpus(), seconds_below(12), 1 + static_cast<int>(below(5)),
                                child == Child::actor && below(2) == 0});
    }
    programs_.push_back(std::move(program));
  }

  // ---- the programs ----

  static std::uint64_t next_id(ProcessId process, std::uint64_t& last) {
    return actor_of(process, ++last).value;
  }

  ActorId spawn(const WaitingProgram& program, ProcessId from, std::uint64_t& last_id, const char* class_name,
                double gpus, GangId group = {}) {
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = {next_id(from, last_id)};
    spec->class_name = class_name;
    spec->resources = spec_of(1, gpus).resources;
    spec->seat.gang = group;
    if (!group) spec->queue = program.queue;
    if (!group && program.is_batch_job) spec->seat = {cluster_.job(program.batch_job).gang, kAnyBundle, true};
    cluster_.apply(Spawn{1, from, {spec}});
    return spec->actor;
  }

  bool is_alive(ActorId id) const { return core().actor(id)->phase == ActorPhase::alive; }

  // Returns whether the actor has started, and has then worked for that long.
  bool has_worked(ActorId id, Time duration, Time& ends) const {
    if (ends == 0 && is_alive(id)) ends = cluster_.now + duration;
    return ends != 0 && cluster_.now >= ends;
  }

  JobOpened open(const WaitingProgram& program, std::vector<std::string> environment, NodeId node = {}) {
    JobInfo info;
    info.batch_job = program.batch_job;
    info.environment = std::move(environment);
    info.host_id = node ? core().node(node)->info.host_id : "login";
    info.pid = ++last_pid_;
    return std::get<JobOpened>(cluster_.apply(JobOpen{1, info}));
  }

  void step(WaitingProgram& program) {
    if (program.is_batch_job && !program.batch_job) {
      JobSpec spec = spec_of(1);
      spec.queue = program.queue;
      spec.time_limit = below(2) == 0 ? 0 : 24 * kDeadline;
      program.batch_job = cluster_.submit(spec);
    }
    if (program.is_batch_job && !cluster_.job(program.batch_job).is_running()) return;
    if (!program.opened.job) program.opened = open(program, {});
    if (!has_finished_stage(program, program.stages.front())) return;
    EXPECT_FALSE(program.is_reported) << "program " << program.opened.job.value << " was in no deadlock";
    program.stages.pop_front();
    program.child = {};
    program.group = {};
    program.child_job = {};
    program.child_ends = 0;
    if (program.stages.empty()) exit(program);
  }

  void exit(WaitingProgram& program) {
    program.has_finished = true;
    for (const PoolMember& member : program.members)
      if (member.trial.job) cluster_.apply(JobEnd{0, member.trial.job, "it was killed", EndCause::killed});
    cluster_.apply(JobEnd{0, program.opened.job, "it has exited", EndCause::finished});
    if (program.is_batch_job) job_ends_[program.batch_job] = cluster_.now;
  }

  bool has_finished_stage(WaitingProgram& program, Stage& stage) {
    switch (stage.child) {
      case Child::actor:
      case Child::placement_group:
        return has_finished_actor(program, stage);
      case Child::job:
        return has_finished_job(program, stage);
      default:
        return has_finished_pieces(program, stage);
    }
  }

  bool has_finished_actor(WaitingProgram& program, const Stage& stage) {
    ProcessId driver = program.opened.process;
    if (!program.child && stage.child == Child::placement_group) {
      auto gang = std::make_shared<GangSpec>();
      program.group = {next_id(driver, program.last_id)};
      gang->demand = {.id = program.group,
                      .bundles = {2, spec_of(1, stage.gpus).resources},
                      .strategy = Strategy::strict_pack,
                      .queue = has_queues_ ? program.queue : kDefaultQueue};
      cluster_.apply(GangCreate{1, driver, gang});
    }
    if (!program.child)
      program.child = spawn(program, driver, program.last_id, "Learner", stage.gpus, program.group);
    if (!has_worked(program.child, stage.duration, program.child_ends)) return false;
    if (program.group) cluster_.apply(GangRemove{0, program.group});
    if (stage.replaces_held) std::swap(program.held, program.child);
    if (program.child) cluster_.apply(Kill{0, program.child});
    return true;
  }

  bool has_finished_job(WaitingProgram& program, const Stage& stage) {
    if (!program.child_job) {
      JobSpec spec = spec_of(1, stage.gpus);
      spec.queue = program.queue;
      spec.environment = {program.is_batch_job ? fmt::format("TROUPE_PARENT=job {}", program.batch_job.value)
                                               : fmt::format("TROUPE_PARENT=pids login 0 {}",
                                                             core().job(program.opened.job)->info.pid)};
      program.child_job = cluster_.submit(spec);
      durations_[program.child_job] = stage.duration;
    }
    return cluster_.job(program.child_job).is_finished();
  }

  // Like a pool, it always asks for one more worker than it has. Workers that wait for an actor run one at a
  // time, because they would otherwise take what their actors need.
  bool has_finished_pieces(WaitingProgram& program, Stage& stage) {
    std::erase_if(program.members,
                  [&](PoolMember& member) { return !continue_work(program, stage, member); });
    bool all_have_started =
        std::ranges::all_of(program.members, [&](const PoolMember& one) { return is_alive(one.id); });
    bool may_grow = stage.child != Child::waiting_function || program.members.empty();
    if (stage.pieces > 0 && all_have_started && may_grow) {
      const char* class_name = stage.child == Child::sweep ? "Trials" : "functions";
      program.members.push_back(
          {spawn(program, program.opened.process, program.last_id, class_name, stage.gpus)});
    }
    return stage.pieces == 0 && program.members.empty();
  }

  // Returns whether the member stays.
  bool continue_work(const WaitingProgram& program, Stage& stage, PoolMember& member) {
    const ActorRecord& worker = *core().actor(member.id);
    bool is_busy = member.piece_ends != 0 || member.awaited;
    if (is_busy && !has_finished_piece(stage, member)) return true;
    bool gives_way = false;
    if (is_busy) {
      gives_way = core().should_give_way(member.id, false);
      cluster_.apply(Renew{worker.process, member.id});
    }
    if (stage.pieces == 0 || gives_way) {
      cluster_.apply(Kill{0, member.id});
      return false;
    }
    if (!is_alive(member.id)) return true;
    --stage.pieces;
    if (stage.child == Child::function) {
      member.piece_ends = cluster_.now + stage.duration;
    } else if (stage.child == Child::waiting_function) {
      member.awaited = spawn(program, worker.process, member.last_id, "Helper", stage.gpus);
    } else {  // The trial is a program that calls a function.
      member.trial = open(program, {fmt::format("TROUPE_PROCESS={}", worker.process.value)}, worker.node);
      member.awaited = spawn(program, member.trial.process, member.last_id, "functions", stage.gpus);
    }
    return true;
  }

  bool has_finished_piece(const Stage& stage, PoolMember& member) {
    bool is_done = member.awaited ? has_worked(member.awaited, stage.duration, member.piece_ends)
                                  : cluster_.now >= member.piece_ends;
    if (stage.child == Child::waiting_function)
      cluster_.apply(Lend{core().actor(member.id)->process, member.id, !is_done});
    if (!is_done) return false;
    if (member.awaited) cluster_.apply(Kill{0, std::exchange(member.awaited, {})});
    if (member.trial.job)
      cluster_.apply(JobEnd{0, std::exchange(member.trial, {}).job, "it has exited", EndCause::finished});
    member.piece_ends = 0;
    return true;
  }

  // ---- deadlocks ----

  static Wait wait_for(const WaitingProgram& program, std::vector<WaitTarget> targets) {
    std::uint64_t key = program.stages.size();
    for (const WaitTarget& target : targets) key = key * 31 + target.id;
    Wait wait;
    if (!targets.empty()) wait.requests.push_back({key, std::move(targets)});
    return wait;
  }

  // Reports a method of the actor, which waits for a call to `awaited` if that is set.
  void report_method(const WaitingProgram& program, ActorId id, ActorId awaited, ClusterWaits& waits) const {
    if (!id || !is_alive(id)) return;
    Wait wait = awaited ? wait_for(program, {{WaitTarget::Kind::call, awaited.value}}) : Wait();
    wait.role = Wait::Role::method;
    wait.actor = id;
    waits.processes[core().actor(id)->process].waits.push_back(std::move(wait));
  }

  void report_waits(const WaitingProgram& program, ClusterWaits& waits) const {
    const Child kind = program.stages.front().child;
    std::vector<WaitTarget> targets;
    if (program.child) targets.push_back({WaitTarget::Kind::call, program.child.value});
    if (program.child_job) targets.push_back({WaitTarget::Kind::job, program.child_job.value});
    report_method(program, program.child, {}, waits);
    for (const PoolMember& member : program.members) {
      targets.push_back({WaitTarget::Kind::actor, member.id.value});
      if (member.piece_ends != 0 || member.awaited)
        report_method(program, member.id, kind == Child::waiting_function ? member.awaited : ActorId(),
                      waits);
      report_method(program, member.awaited, {}, waits);
      if (member.trial.job)
        waits.processes[member.trial.process].waits = {
            wait_for(program, {{WaitTarget::Kind::call, member.awaited.value}})};
    }
    WaitReport& driver = waits.processes[program.opened.process];
    driver.waits = {wait_for(program, std::move(targets))};
    if (kind == Child::sweep) driver.waits.front().role = Wait::Role::dependency;
  }

  void look_for_deadlocks() {
    ClusterWaits waits;
    for (const auto& [id, actor] : core().actors())
      if (actor.phase == ActorPhase::alive) waits.processes[actor.process];
    for (const WaitingProgram& program : programs_)
      if (program.opened.job && !program.has_finished) report_waits(program, waits);
    DeadlockTracker::Verdicts verdicts = deadlocks_.update(core(), std::move(waits), cluster_.now);
    for (const Deadlock& deadlock : verdicts.to_report) {
      EXPECT_TRUE(is_crowded_) << deadlock.describe([](JobId) { return true; });
      for (WaitingProgram& program : programs_)
        program.is_reported |= deadlock.jobs.contains(program.opened.job);
    }
    for (const Deadlock& deadlock : verdicts.to_break) fail(deadlock.youngest);
  }

  // A program ignores the failure of a job, and exits after any other.
  void fail(const Deadlock::Request& request) {
    ++broken_deadlocks_;
    for (WaitingProgram& program : programs_) program.is_reported = false;
    if (request.job) {
      cluster_.apply(JobEnd{1, request.job, "a deadlock ended it", EndCause::killed});
      durations_.erase(request.job);
      return;
    }
    JobId job = core().process(request.process)->job;
    if (ProcessId worker = core().job(job)->parent) job = core().process(worker)->job;
    auto is_it = [&](const WaitingProgram& program) { return program.opened.job == job; };
    if (WaitingProgram& program = *std::ranges::find_if(programs_, is_it); !program.has_finished)
      exit(program);
  }

  // ---- the rest of the cluster ----

  void disturb() {
    auto is_waiting = [&](const auto& entry) { return cluster_.job(entry.first).state == JobState::waiting; };
    if (std::ranges::count_if(durations_, is_waiting) < 4 && below(4) == 0) {
      bool is_wide = below(3) == 0;
      JobSpec spec = is_wide ? spec_of(kNodeCpus, kNodeGpus) : spec_of(1, static_cast<double>(below(3)));
      spec.queue = queue_name(below(2));
      spec.time_limit = below(2) == 0 ? 0 : 60'000;
      durations_[cluster_.submit(spec)] = seconds_below(20);
    }
    if (below(100) == 0) restart_head();
    if (below(60) != 0) return;
    is_drained_ = !is_drained_;
    cluster_.apply(NodeDrain{1, node_name(0), is_drained_, -1, true});
  }

  void restart_head() {
    std::vector<JobInfo> drivers;
    for (const auto& [id, job] : core().jobs())
      if (!job.ended) drivers.push_back(job.info);
    cluster_.restart_head();
    for (std::size_t i = 0; i < node_count_; ++i) cluster_.join(node_name(i));
    for (const JobInfo& info : drivers) cluster_.apply(JobOpen{1, info});
    answer_orders();
  }

  void finish_jobs() {
    std::erase_if(durations_, [&](const auto& entry) {
      if (!cluster_.job(entry.first).is_running()) return false;
      job_ends_[entry.first] = cluster_.now + entry.second;
      return true;
    });
    std::erase_if(job_ends_, [&](const auto& entry) {
      if (entry.second > cluster_.now) return false;
      cluster_.exit(std::string(cluster_.job(entry.first).history.back().nodes.front()), entry.first, 0);
      return true;
    });
  }

  void answer_orders() {
    while (auto report = cluster_.next_actor_report()) cluster_.apply(std::move(*report));
  }

  // ---- the checks ----

  void check_limit() const {
    for (const QueueView& queue : core().scheduler().queues())
      EXPECT_TRUE(queue.name != "limited" || queue.used.amount("gpu") <= kNodeGpus)
          << "the limit is exceeded";
  }

  bool has_waiting_job_from_before(Time time) const {
    return std::ranges::any_of(
        durations_, [&](const auto& entry) { return cluster_.job(entry.first).submitted <= time; });
  }

  void report_stall(bool have_programs_finished) const {
    std::string state;
    for (const auto& [id, job] : core().batch().jobs()) {
      if (job.is_finished()) continue;
      const JobSpec& spec = core().batch().spec(job);
      state += fmt::format("job {} in {} for {} since {}: {}\n", id.value, spec.queue,
                           spec.resources.describe(), job.submitted,
                           job.is_running() ? job.history.back().nodes.front() : cluster_.reason(id));
    }
    for (const auto& [id, actor] : core().actors()) {
      if (actor.phase == ActorPhase::dead) continue;
      state += fmt::format("{} {} of job {} for {}: {}\n", actor.spec->class_name, to_string(id),
                           actor.job.value, actor.spec->resources.describe(),
                           actor.node ? core().node(actor.node)->info.name : core().waiting_reason(actor));
    }
    ADD_FAILURE() << (have_programs_finished ? "a job starves\n" : "a program cannot finish\n") << state;
  }

  std::mt19937 random_;
  const bool has_queues_, is_crowded_;
  DeadlockTracker deadlocks_{kDeadlockTimeout};
  int broken_deadlocks_ = 0;
  std::size_t node_count_ = 0;
  JobCluster cluster_;
  std::vector<WaitingProgram> programs_;
  std::map<JobId, Time> durations_;  // Of the batch jobs that have yet to start.
  std::map<JobId, Time> job_ends_;
  bool is_drained_ = false;
  std::int32_t last_pid_ = 0;
};

TEST(ProgressSimulation, StartedWorkFinishesAndNoJobStarves) {
  const char* count = std::getenv("TROUPE_SEEDS");
  int broken_deadlocks = 0;
  for (unsigned seed = 1; seed <= (count != nullptr ? std::stoul(count) : 100) && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    ProgressHistory history(seed);
    history.run();
    broken_deadlocks += history.broken_deadlocks();
  }
  EXPECT_GT(broken_deadlocks, 0);
}

}  // namespace
}  // namespace troupe::gcs::job_tests
