// A control store with simulated node agents and a store that holds its encoded records.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "gcs/control_store/control_store.h"
#include "gcs/head/record_codec.h"

namespace troupe::gcs::job_tests {

struct FakeTask {
  AttemptCause cause = AttemptCause::none;
  std::int32_t status = kNoStatus;
  bool was_asked_to_stop = false;
  std::vector<std::string> environment;
  GpuSlots gpus;
};

struct FakeAgent {
  NodeInfo info;
  NodeId id;
  bool is_connected = false;
  std::map<TaskKey, FakeTask> tasks;  // They run, or their end is unacknowledged.
};

inline JobSpec spec_of(double cpus, double gpus = 0) {
  JobSpec spec;
  spec.name = "train";
  spec.user = "ada@login";
  spec.command = {"train"};
  (void)spec.resources.set("cpu", cpus);
  (void)spec.resources.set("gpu", gpus);
  return spec;
}

class JobCluster {
 public:
  explicit JobCluster(ControlStore::Options options = {}) : options_(std::move(options)) { restart_head(); }

  const ControlStore& core() const { return *core_; }
  const BatchJob& job(JobId id) const { return core_->batch().jobs().at(id); }
  std::string reason(JobId id) const { return core_->reason_of(job(id), now).text; }
  WaitReason wait_reason(JobId id) const { return core_->reason_of(job(id), now).wait; }

  // The head crashes before the event's changes are stored, so none of its orders is sent.
  void crash_during(Event event) {
    Actions lost;
    core_->apply(std::move(event), now, lost);
    restart_head();
  }

  Answer apply(Event event) {
    Actions out;
    core_->begin_turn(++turn_);
    core_->apply(std::move(event), now, out);
    return carry_out(out);
  }

  JobId submit(JobSpec spec, std::vector<std::uint32_t> indexes = {}) {
    return std::get<JobsChanged>(apply(SubmitJob{1, std::move(spec), std::move(indexes)})).jobs.front();
  }

  void change(ChangeJobs::Change change, JobId id) { apply(ChangeJobs{1, change, {.ids = {id}}, "bob"}); }

  void advance(Time time) {
    Time until = now + time;
    for (auto at = core_->wake_at(); at && *at <= until; at = core_->wake_at()) {
      now = std::max(now, *at);
      apply(Tick{});
    }
    now = until;
  }

  void restart_head() {
    Tables tables;
    for (const auto& [key, value] : records_)
      tables[static_cast<std::size_t>(key.first)].push_back({key.second, value});
    Batch repairs;
    Snapshot snapshot = decode(tables, repairs);
    EXPECT_TRUE(repairs.empty());
    for (auto& [name, agent] : agents) agent.is_connected = false;
    core_ = std::make_unique<ControlStore>(options_);
    Actions out;
    core_->restore(std::move(snapshot), now, out);
    carry_out(out);
  }

  void add_node(const std::string& name, double cpus, double gpus = 0, Time lifetime = 0) {
    NodeInfo& info = agents[name].info;
    info = {
        name, name, 1, "10.0.0.1", spec_of(cpus, gpus).resources, "", 0, lifetime == 0 ? 0 : now + lifetime};
    join(name);
  }

  void join(const std::string& name) {
    FakeAgent& agent = agents.at(name);
    NodeJoin event{1, agent.info, {}, agent.id};
    for (const auto& [key, task] : agent.tasks) event.tasks.push_back(key);
    apply(std::move(event));
  }

  // The agent's process ends, and its tasks keep running.
  void kill_agent(const std::string& name) {
    FakeAgent& agent = agents.at(name);
    if (std::exchange(agent.is_connected, false)) apply(NodeLost{agent.id, "its connection was closed"});
    agent.id = {};
    ++agent.info.pid;
  }

  TasksReported report_of(const std::string& name) const {
    TasksReported event{1, agents.at(name).id, {}};
    for (const auto& [key, task] : agents.at(name).tasks)
      event.tasks.push_back(
          {key, task.cause, task.status, "exited with status " + std::to_string(task.status), "", 29500});
    return event;
  }

  void report(const std::string& name) {
    if (!agents.at(name).is_connected) return;
    TasksReported event = report_of(name);
    std::erase_if(agents.at(name).tasks,
                  [](const auto& task) { return task.second.cause != AttemptCause::none; });
    apply(std::move(event));
  }

  // Ends the job's tasks on that node, which reports it if it can.
  void exit(const std::string& name, JobId id, std::int32_t status) {
    for (auto& [key, task] : agents.at(name).tasks) {
      if (key.job != id) continue;
      task.cause = task.was_asked_to_stop ? AttemptCause::stopped : AttemptCause::exited;
      task.status = status;
    }
    report(name);
  }

  // Returns what a node would report next about an actor.
  std::optional<Event> next_actor_report() const {
    for (const auto& [id, actor] : core().actors()) {
      if (!actor.node || core().node(actor.node)->phase != NodePhase::alive) continue;
      if (std::uint64_t order = core().process(actor.process)->ending)
        return JobEndedOn{actor.node, actor.job, order};
      if (actor.ending) return ActorDestroyed{actor.node, id, actor.incarnation};
      if (actor.phase == ActorPhase::starting) return ActorAlive{actor.node, id, actor.incarnation, {}};
    }
    return std::nullopt;
  }

  Time now = 1'000'000;
  std::map<std::string, FakeAgent> agents;
  std::map<TaskKey, std::vector<std::string>> started;  // The environment of every task that ever ran.

 private:
  FakeAgent* connected(NodeId id) {
    for (auto& [name, agent] : agents)
      if (agent.is_connected && agent.id == id) return &agent;
    return nullptr;
  }

  void run(FakeAgent& agent, const TaskKey& key) {
    if (agent.tasks.contains(key) || !core_->batch().expects(key)) return;
    FakeTask& task = agent.tasks[key];
    task.environment = core_->batch().spec(job(key.job)).environment;
    task.gpus = core_->placement().bundles().part(job(key.job).gang, key.rank)->gpus;
    EXPECT_TRUE(started.emplace(key, task.environment).second)
        << "a task of job " << key.job.value << " ran twice";
  }

  Answer carry_out(Actions& actions) {
    EXPECT_EQ(core_->check(), "");
    Answer answer;
    for (Action& action : actions) {
      if (const auto* change = std::get_if<Persist>(&action.what)) {
        Write write = encode(*core_, change->table, change->id);
        records_.erase({write.table, write.key});
        if (write.value) records_[{write.table, write.key}] = *write.value;
      } else if (const auto* reply = std::get_if<Reply>(&action.what)) {
        answer = reply->answer;
        if (const auto* joined = std::get_if<NodeJoined>(&answer)) {
          agents.at(joined->name).id = joined->node;
          agents.at(joined->name).is_connected = true;
        }
      } else if (const auto* order = std::get_if<RunTask>(&action.what)) {
        if (FakeAgent* agent = connected(order->node)) run(*agent, order->task);
      } else if (const auto* stop = std::get_if<StopTask>(&action.what)) {
        FakeAgent* agent = connected(stop->node);
        if (agent != nullptr && agent->tasks.contains(stop->task))
          agent->tasks[stop->task].was_asked_to_stop = true;
      }
    }
    return answer;
  }

  ControlStore::Options options_;
  std::unique_ptr<ControlStore> core_;
  std::map<std::pair<StoreTable, std::string>, std::string> records_;
  Turn turn_ = 1;
};

}  // namespace troupe::gcs::job_tests
