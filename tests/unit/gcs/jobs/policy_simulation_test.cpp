// Mixes every kind of work with drains, reboots, bad nodes, revocations and head restarts, and checks the
// rules of docs/design/policy.md after each step. TROUPE_SEEDS sets the number of histories.
#include <fmt/core.h>

#include <cstdlib>
#include <random>

#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

constexpr int kSteps = 150;
constexpr Time kMaxTime = 60'000;  // The time limit of the second queue.
constexpr Time kMaxOverrun = 15'000;
const std::vector<std::string> kUsers = {"ada", "bob", "eve"};
const std::vector<std::string> kNodes = {"a", "b", "c"};

std::string queue_of(const std::string& user) { return user == "ada" ? "one" : "two"; }

// What a gang, or an actor outside of any bundle, holds.
struct Holder {
  JobId job;
  std::string user;
  std::vector<NodeId> nodes;
  Resources total;
};
using HolderKey = std::pair<std::uint64_t, std::uint32_t>;  // With the incarnation or the epoch.

struct Program {
  enum class Kind { sweep, replica, training };
  Kind kind;
  JobInfo info;
  ProcessId driver;
  std::uint64_t last_id = 0;
  std::vector<ActorId> workers = {};
};

class History {
 public:
  explicit History(unsigned seed) : random_(seed), has_queues_(seed % 4 != 0) {
    for (const std::string& name : kNodes) cluster_.add_node(name, 4, 2);
    if (!has_queues_) return;
    Queue one{.name = "one", .quota = spec_of(0, 2).resources};
    Queue two{.name = "two", .quota = spec_of(0, 2).resources, .limit = spec_of(0, 5).resources};
    two.max_time_limit = kMaxTime;
    apply(SetQueues{0, {{one, two}}});
  }

  void run() {
    for (int step = 0; step < kSteps && !testing::Test::HasFailure(); ++step) {
      act();
      answer_orders();
      check();
    }
    if (testing::Test::HasFailure()) std::fputs(trace_.c_str(), stderr);
  }

 private:
  const ControlStore& core() const { return cluster_.core(); }
  std::size_t below(std::size_t count) { return random_() % count; }
  const std::string& any_of(const std::vector<std::string>& all) { return all[below(all.size())]; }
  void say(const std::string& line) { trace_ += fmt::format("{} {}\n", cluster_.now, line); }

  Answer apply(Event event) {
    Answer answer = cluster_.apply(std::move(event));
    observe();
    return answer;
  }

  void act() {
    const std::string &node = any_of(kNodes), &user = any_of(kUsers);
    std::size_t choice = below(100);
    if (choice < 14) return submit(user);
    if (choice < 22) return start_program(user);
    if (choice < 44) return finish_trials();
    if (choice < 54) return finish_task(node);
    if (choice < 72) return pass(static_cast<Time>(below(20'000)));
    if (choice < 77) return drain(node);
    if (choice < 83) return return_to_service(node);
    if (choice < 89) return reboot(node);
    if (choice < 92) return break_node(node);
    if (choice < 95) return revoke(user);
    restart_head();
  }

  // ---- work ----

  void submit(const std::string& user) {
    JobSpec spec = spec_of(1, 1 + static_cast<double>(below(4) == 0));
    spec.user = spec.owner = user;
    spec.queue = has_queues_ ? queue_of(user) : "";
    spec.retries = static_cast<std::uint32_t>(below(2));
    spec.preemptible = below(3) == 0;
    say(fmt::format("{} submits job {}", user, cluster_.submit(spec).value));
    observe();
  }

  ActorId next_id(Program& program) {
    return {program.driver.value << kActorCounterBits | ++program.last_id};
  }

  ActorId spawn(Program& program, GangId gang = {}) {
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = next_id(program);
    spec->resources = spec_of(1, 1).resources;
    spec->user = program.info.owner;
    spec->max_restarts = program.kind == Program::Kind::sweep ? 0 : -1;
    spec->detached = program.kind == Program::Kind::replica;
    spec->seat.gang = gang;
    if (has_queues_ && !gang) spec->queue = queue_of(spec->user);
    apply(Spawn{1, program.driver, {spec}});
    return spec->actor;
  }

  void start_program(const std::string& user) {
    Program& program = programs_.emplace_back(Program{static_cast<Program::Kind>(below(5) % 3)});
    program.info.owner = user;
    auto opened = std::get<JobOpened>(apply(JobOpen{1, program.info}));
    program.info.job = opened.job;
    program.driver = opened.process;
    say(fmt::format("{} starts program {} of kind {}", user, opened.job.value,
                    static_cast<int>(program.kind)));
    if (program.kind == Program::Kind::replica) {
      spawn(program);
    } else if (program.kind == Program::Kind::sweep) {
      for (std::size_t count = 1 + below(6); count > 0; --count) program.workers.push_back(spawn(program));
    } else {
      auto gang = std::make_shared<GangSpec>();
      gang->demand = {.id = {next_id(program).value},
                      .bundles = {2, spec_of(1, 1).resources},
                      .queue = has_queues_ ? queue_of(user) : kDefaultQueue,
                      .notice = 5'000,
                      .user = user};
      apply(GangCreate{1, program.driver, gang});
      for (int rank = 0; rank < 2; ++rank) spawn(program, gang->demand.id);
    }
  }

  // Returns why a worker must not keep its reservation for another trial, if one of the plain reasons holds.
  std::string must_give_way(const ActorRecord& worker) const {
    if (drained_.contains(core().node(worker.node)->info.name)) return "its node is drained";
    std::map<std::string, double> gpus;
    std::set<std::string> with_batch_jobs;
    for (const auto& [key, holder] : holders()) {
      gpus[queue_of(holder.user)] += holder.total.amount("gpu");
      if (job_of_gang({key.first})) with_batch_jobs.insert(holder.user);
    }
    if (core().placement().node(worker.node)->free().amount("gpu") > 0) return {};
    for (const auto& [id, job] : core().batch().jobs()) {
      const JobSpec& spec = core().batch().spec(job);
      if (job.state != JobState::waiting || !job.gang || job.starts > 0 || spec.total("gpu") != 1) continue;
      bool is_owed = has_queues_ ? gpus[queue_of(spec.user)] < 2 && gpus[queue_of(worker.spec->user)] > 2
                                 : !with_batch_jobs.contains(spec.user);
      if (is_owed) return fmt::format("job {} is owed a GPU", id.value);
    }
    return {};
  }

  bool reaches_boundary(const ActorRecord& worker) {
    apply(Renew{worker.process, worker.spec->actor});
    return core().should_give_way(worker.spec->actor, false);
  }

  void finish_trials() {
    for (Program& program : programs_) {
      for (ActorId& id : program.workers) {
        const ActorRecord* worker = core().actor(id);
        if (worker != nullptr && worker->phase == ActorPhase::alive && below(2) == 0) {
          std::string reason = must_give_way(*worker);
          bool gives_way = reaches_boundary(*worker);
          say(fmt::format("worker {} finishes a trial and {}", to_string(id),
                          gives_way ? "leaves" : "stays"));
          EXPECT_TRUE(gives_way || reason.empty()) << "a sweep keeps its GPU although " << reason;
          if (gives_way) apply(Kill{0, id});
          if (!gives_way) since_[{id.value, 1}] = cluster_.now;
        }
        if (worker == nullptr || worker->phase == ActorPhase::dead) id = spawn(program);
      }
    }
  }

  void finish_task(const std::string& node) {
    const auto& tasks = cluster_.agents.at(node).tasks;
    if (tasks.empty()) return;
    JobId job = std::next(tasks.begin(), static_cast<std::ptrdiff_t>(below(tasks.size())))->first.job;
    say(fmt::format("job {} succeeds", job.value));
    cluster_.exit(node, job, 0);
    observe();
  }

  void revoke(const std::string& user) {
    say("revoke " + user);
    for (const Program& program : programs_)
      if (program.info.owner == user) apply(JobEnd{1, program.info.job, "revoked", EndCause::killed});
    std::erase_if(programs_, [&](const Program& program) { return program.info.owner == user; });
    apply(ChangeJobs{1, ChangeJobs::Change::stop, {.owner = user}});
    answer_orders();
    for (const auto& [key, holder] : holders()) {
      bool is_reachable = core().placement().node(holder.nodes.front()) != nullptr;
      EXPECT_FALSE(holder.user == user && is_reachable) << "job " << holder.job.value << " survives";
    }
  }

  // ---- nodes and the head ----

  void drain(const std::string& node) {
    Time notice = below(2) == 0 ? -1 : 20'000;
    say(fmt::format("drain {} in {}", node, notice));
    drained_[node] = notice < 0 ? INT64_MAX : cluster_.now + notice;
    EXPECT_TRUE(std::holds_alternative<Done>(apply(NodeDrain{1, node, true, notice, true})));
  }

  void return_to_service(const std::string& node) {
    say("undrain " + node);
    drained_.erase(node);
    broken_.erase(node);
    apply(NodeDrain{1, node, false, -1, true});
  }

  // A node that is up goes down, and one that is down comes back.
  void reboot(const std::string& node) {
    FakeAgent& agent = cluster_.agents.at(node);
    say(fmt::format("{} goes {}", node, agent.is_connected ? "down" : "up"));
    agent.tasks.clear();
    if (agent.is_connected) {
      cluster_.kill_agent(node);
      return observe();
    }
    agent.info.is_unchecked = true;
    unchecked_.insert(node);
    cluster_.join(node);
    observe();
    unchecked_.erase(node);
    agent.info.is_unchecked = false;
    apply(FaultsReported{0, agent.id, {}, true});
  }

  // The node cannot start the jobs that it has been given.
  void break_node(const std::string& node) {
    FakeAgent& agent = cluster_.agents.at(node);
    if (!agent.is_connected) return;
    say("break " + node);
    broken_.insert(node);
    apply(FaultsReported{0, agent.id, {{NodeFault::kWholeNode, "start_failure", "no space"}}});
    for (auto& [key, task] : agent.tasks) task.cause = AttemptCause::not_started;
    cluster_.report(node);
    observe();
  }

  void restart_head() {
    say("the head restarts");
    std::vector<std::string> connected;
    std::vector<std::pair<const FakeAgent*, TaskKey>> running;
    for (const auto& [name, agent] : cluster_.agents) {
      if (agent.is_connected) connected.push_back(name);
      for (const auto& [key, task] : agent.tasks) running.emplace_back(&agent, key);
    }
    charge_until(cluster_.now + (below(2) == 0 ? 1'000 : 3'600'000));
    cluster_.restart_head();
    restarted_ = cluster_.now;
    // A preemption may have become due, but the head decides that only when it knows all nodes.
    auto expect_running = [&](bool may_preempt) {
      for (const auto& [agent, key] : running) {
        const JobAttempt& attempt = cluster_.job(key.job).history.back();
        if (may_preempt && attempt.cause == AttemptCause::preempted) continue;
        EXPECT_FALSE(agent->tasks.at(key).was_asked_to_stop)
            << "job " << key.job.value << " is stopped: " << attempt.message;
      }
    };
    for (const std::string& name : connected) {
      expect_running(false);
      cluster_.join(name);
    }
    for (const Program& program : programs_) cluster_.apply(JobOpen{1, program.info});
    observe();
    expect_running(true);
  }

  void pass(Time time) {
    say(fmt::format("{} ms pass", time));
    Time until = cluster_.now + time;
    for (auto at = core().wake_at(); at && *at <= until; at = core().wake_at()) {
      charge_until(std::max(cluster_.now, *at));
      apply(Tick{});
      answer_orders();
    }
    charge_until(until);
  }

  void answer_orders() {
    for (bool has_changed = true; std::exchange(has_changed, false);) {
      while (auto report = cluster_.next_actor_report()) apply(std::move(*report));
      for (auto& [name, agent] : cluster_.agents) {
        auto stopped =
            std::ranges::find_if(agent.tasks, [](auto& one) { return one.second.was_asked_to_stop; });
        if (stopped == agent.tasks.end()) continue;
        cluster_.exit(name, stopped->first.job, 143);
        observe();
        has_changed = true;
      }
    }
  }

  // ---- the reference ----

  std::map<HolderKey, Holder> holders() const {
    std::map<HolderKey, Holder> all;
    for (const auto& [id, actor] : core().actors()) {
      if (actor.node && actor.bundle == kAnyBundle)
        all[{id.value, actor.incarnation}] = {
            actor.job, actor.spec->user, {actor.node}, actor.spec->resources};
    }
    for (const auto& [id, gang] : core().gangs()) {
      if (gang.phase == GangPhase::waiting) continue;
      Holder& holder = all[{id.value, gang.epoch}] = {gang.job, gang.spec->demand.user};
      for (const Part& part : *core().placement().bundles().parts(id)) holder.nodes.push_back(part.node);
      for (const Resources& bundle : gang.spec->demand.bundles) holder.total.add(bundle);
    }
    return all;
  }

  // Notes the reservations that the latest event has granted.
  void observe() {
    for (const auto& [key, holder] : holders()) {
      if (!since_.emplace(key, cluster_.now).second) continue;
      for (NodeId id : holder.nodes) {
        const std::string& name = core().node(id)->info.name;
        EXPECT_FALSE(drained_.contains(name)) << "the drained node " << name << " takes work";
        EXPECT_FALSE(broken_.contains(name) || unchecked_.contains(name)) << name << " takes work";
      }
    }
  }

  void charge_until(Time time) {
    for (const auto& [key, holder] : holders())
      gpu_seconds_[holder.user] +=
          holder.total.amount("gpu") * static_cast<double>(time - cluster_.now) / 1000;
    cluster_.now = time;
  }

  void check_holders() {
    std::map<std::string, double> gpus;
    std::map<JobId, ProgramView> programs = core().listed_programs(cluster_.now);
    for (const auto& [key, holder] : holders()) {
      gpus[has_queues_ ? queue_of(holder.user) : kDefaultQueue] += holder.total.amount("gpu");
      if (job_of_gang({key.first})) continue;
      EXPECT_TRUE(programs.contains(holder.job)) << "job " << holder.job.value << " is unlisted";
      Time age = cluster_.now - std::max(since_.at(key), restarted_);
      bool is_limited = has_queues_ && queue_of(holder.user) == "two";
      EXPECT_FALSE(is_limited && age > kMaxTime + kMaxOverrun) << "job " << holder.job.value << " overruns";
      for (NodeId id : holder.nodes) {
        auto drain = drained_.find(core().node(id)->info.name);
        EXPECT_FALSE(drain != drained_.end() && cluster_.now > std::max(drain->second, restarted_))
            << "job " << holder.job.value << " outlasts a drain";
      }
    }
    for (const QueueView& queue : core().scheduler().queues())
      EXPECT_DOUBLE_EQ(queue.used.amount("gpu"), gpus[queue.name]) << "in queue " << queue.name;
    EXPECT_LE(gpus["two"], 5);
  }

  void check_nodes() {
    for (const std::string& name : kNodes) {
      auto is_shown = [&](const auto& entry) {
        return entry.second.info.name == name && core().latest_node(name) == entry.first;
      };
      EXPECT_EQ(std::ranges::count_if(core().nodes(), is_shown), 1);
    }
    // No command fails in these histories, so a job fails only if it has lost many nodes.
    for (const auto& [id, job] : core().batch().jobs()) {
      if (job.state != JobState::failed) continue;
      EXPECT_EQ(job.history.back().cause, AttemptCause::node_lost) << "job " << id.value;
      EXPECT_GT(std::ranges::count(job.history, AttemptCause::node_lost, &JobAttempt::cause), 5)
          << "job " << id.value;
    }
  }

  void check_accounts() {
    std::map<std::string, double> accounted;
    for (const JobUsage& usage : core().usage({}, cluster_.now).rows)
      accounted[usage.user] += usage.gpu_seconds;
    for (const std::string& user : kUsers) EXPECT_NEAR(accounted[user], gpu_seconds_[user], 1e-6) << user;
  }

  void check() {
    check_holders();
    check_nodes();
    check_accounts();
  }

  std::mt19937 random_;
  const bool has_queues_;
  JobCluster cluster_{{.dead_nodes = 2}};
  std::vector<Program> programs_;
  std::map<std::string, Time> drained_;  // With the time by which the node must be empty.
  std::set<std::string> broken_, unchecked_;
  std::map<HolderKey, Time> since_;  // The time of the grant, or of the latest renewal.
  Time restarted_ = 0;
  std::map<std::string, double> gpu_seconds_;
  std::string trace_;
};

TEST(PolicySimulation, TheRulesHoldAfterEachStep) {
  const char* count = std::getenv("TROUPE_SEEDS");
  for (unsigned seed = 1; seed <= (count != nullptr ? std::stoul(count) : 100) && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    History(seed).run();
  }
}

}  // namespace
}  // namespace troupe::gcs::job_tests
