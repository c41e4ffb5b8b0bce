// Dispatch, durable numbers, persistence and the limits of the control store.
#include "gcs/control_store/control_store.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::gcs {

const char* to_string(Table table) {
  constexpr const char* kNames[] = {"nodes",       "jobs",      "actors",      "counters",
                                    "gangs",       "instances", "submissions", "batch_jobs",
                                    "job_outputs", "job_usage", "usage"};
  return kNames[static_cast<int>(table)];
}

ControlStore::ControlStore(Options options) : options_(std::move(options)) {
  std::vector<Resources> may_come;
  for (const NodeType& type : options_.types) {
    if (type.max > 0) may_come.push_back(type.resources);
  }
  placement_.expect(may_come);
  placement_.set_levels(options_.topology_levels);
  scheduler_.set_levels(options_.topology_levels);
}

void ControlStore::apply(Event event, Time now, Actions& out) {
  now_ = std::max(now_, now);
  ++events_;
  std::visit([&](auto& e) { on(e, out); }, event);
  doom_the_doomed(out);
  retry_deferred_spawns(out);
  last_told_.clear();
  settle_all(out);
  trim(out);
}

std::optional<Time> ControlStore::wake_at() const {
  std::optional<Time> at;
  if (!wakes_.empty()) at = wakes_.begin()->first;
  auto sooner = [&](Time other) { at = at ? std::min(*at, other) : other; };
  if (!deadlines_.empty()) sooner(*deadlines_.begin());
  if (!leaving_.empty()) sooner(leaving_.begin()->first);
  if (std::optional<Time> due = allocations_.next_deadline()) sooner(*due);
  if (escalation_due_ && !ending_) sooner(*escalation_due_);
  if (!drained_.empty()) sooner(drained_.begin()->first);
  if (std::optional<Time> due = batch_.wake_at()) sooner(*due);
  if (std::optional<Time> due = scheduler_.wake_at(); due && (!gangs_.empty() || alone_ != 0))
    sooner(std::max(*due, scheduling_resumes_));
  return at;
}

void ControlStore::on(Acknowledge& e, Actions& out) { reply(e.request, Done{}, turn_, out); }

void ControlStore::on(Tick&, Actions& out) {
  batch_.tick(now_);
  while (!wakes_.empty() && wakes_.begin()->first <= now_) {
    ActorId id = wakes_.begin()->second;
    wakes_.erase(wakes_.begin());
    auto at = actors_.find(id);
    if (at != actors_.end()) {
      ActorRecord& record = at->second;
      bool due = record.phase == ActorPhase::restarting && record.wake_at != 0 && record.wake_at <= now_;
      if (due && !record.node) enqueue(record);
      if (record.upgrade && record.upgrade->deadline <= now_) upgrade_timed_out(record, out);
      continue;
    }
    auto waiting = waiters_.find(id);
    if (waiting == waiters_.end()) continue;
    if (Time until = 0; may_be_spawned(id, until)) {
      wakes_.insert({until, id});
      continue;
    }
    ActorState state{id, 0, ActorPhase::dead, false, nullptr, nullptr, nullptr};
    state.failure = std::make_shared<Error>(
        ErrorKind::actor_died,
        fmt::format("actor {} not found: it was never spawned, or it exited and its record has expired",
                    to_string(id)));
    for (const Waiter& waiter : waiting->second) reply(waiter.request, state, turn_, out);
    waiters_.erase(waiting);
  }
  if (!deadlines_.empty() && *deadlines_.begin() <= now_) forget_awaited(out);
  enforce_time_limits(out);
  while (!leaving_.empty() && leaving_.begin()->first <= now_) {
    GangId id = leaving_.begin()->second;
    leaving_.erase(leaving_.begin());
    if (auto gang = gangs_.find(id); gang != gangs_.end()) {
      empty_gang(gang->second, out);
    } else if (auto alone = actors_.find({id.value}); alone != actors_.end() && alone->second.eviction) {
      move_out(alone->second, *alone->second.eviction, out);
    }
  }
  while (!drained_.empty() && drained_.begin()->first <= now_) empty_node(drained_.begin()->second, out);
}

void ControlStore::on(Shutdown& e, Actions& out) {
  ending_ = true;
  auto sleeps = [&](const ActorRecord& record) {
    return !e.forget && leader_of(record).spec->detached && record.spec->durability;
  };
  for (auto& [id, record] : actors_) {
    if (!e.forget) break;
    record.departure = Departure::deletion;
    delete_stopped(record, out);
  }
  std::vector<JobId> jobs;
  for (const auto& [id, job] : jobs_) jobs.push_back(id);
  for (JobId id : jobs) {
    end_job(id, "the cluster was shut down", out, EndCause::cluster_shutdown);
    auto why = std::make_shared<Error>(ErrorKind::cancelled, "the cluster was shut down");
    jobs_.at(id).actors.each([&](ActorRecord& record) {
      if (!sleeps(record) && !record.spec->follows_owner) doomed_.push_back({record.spec->actor, why});
    });
    doom_the_doomed(out);
  }
  std::vector<GangId> gangs;
  for (const auto& [id, record] : gangs_) {
    if (e.forget) gangs.push_back(id);
  }
  if (e.forget) batch_.clear();
  batch_.end_cluster();
  for (const std::string& name : missing_nodes()) give_up_on_node(name, "the cluster was shut down");
  for (GangId id : gangs) remove_gang(id, "the cluster was shut down", out);
  std::vector<NodeId> nodes;
  for (const auto& [id, node] : nodes_) {
    if (node.phase != NodePhase::dead) nodes.push_back(id);
  }
  for (NodeId id : nodes) {
    if (nodes_.at(id).phase == NodePhase::alive) {
      out.push_back({turn_, ShutdownNode{id, "the cluster was shut down"}});
    }
    lose_node(id, "the cluster was shut down", out, EndCause::cluster_shutdown);
  }
  if (e.forget) {
    for (std::uint64_t page : allocations_.forget_all()) persist(Table::usage, page, out);
    for (auto& [id, node] : nodes_)
      if (std::exchange(node.drain, std::nullopt)) persist(Table::nodes, id.value, out);
  }
  reply(e.request, Done{}, turn_, out);
}

// Numbers are reserved in blocks: the limit is durable before any number below it is answered or used in a
// command.
std::uint64_t ControlStore::next_id(Counter counter, Actions& out) {
  int i = static_cast<int>(counter);
  if (next_[i] == limits_[i]) {
    limits_[i] += options_.id_block;
    persist(Table::counters, static_cast<std::uint64_t>(i), out);
  }
  return next_[i]++;
}

void ControlStore::persist(Table table, std::uint64_t id, Actions& out) {
  if (table == Table::actors) {
    auto at = actors_.find({id});
    if (at != actors_.end()) return persist(at->second, out);
  }
  out.push_back({turn_, Persist{table, id}});
}

void ControlStore::persist(ActorRecord& record, Actions& out) {
  if (record.written == turn_) return;
  record.written = turn_;
  out.push_back({turn_, Persist{Table::actors, record.spec->actor.value}});
}

void ControlStore::reply(RequestId request, Answer answer, Turn after, Actions& out) {
  if (request != 0) out.push_back({after, Reply{request, std::move(answer)}});
}

void ControlStore::erase_dead_actor(ActorId id, Actions& out) {
  unindex_follower(*actors_.at(id).spec);
  actors_.erase(id);
  --counts_[static_cast<int>(ActorPhase::dead)];
  persist(Table::actors, id.value, out);
}

void ControlStore::trim(Actions& out) {
  for (DropUpload& upload : std::exchange(unused_uploads_, {})) carry_out(upload, out);
  while (dead_actors_.size() > options_.dead_actors) {
    erase_dead_actor(dead_actors_.front(), out);
    dead_actors_.pop_front();
  }
  while (dead_jobs_.size() > options_.dead_jobs) {
    JobId id = dead_jobs_.front();
    dead_jobs_.pop_front();
    for (const auto& [node, there] : jobs_.at(id).nodes) nodes_.at(node).jobs.erase(id);
    jobs_.erase(id);
    persist(Table::jobs, id.value, out);
  }
  trim_nodes(out);
}

const ActorRecord* ControlStore::actor(ActorId id) const {
  auto at = actors_.find(id);
  return at == actors_.end() ? nullptr : &at->second;
}

const NodeRecord* ControlStore::node(NodeId id) const {
  auto at = nodes_.find(id);
  return at == nodes_.end() ? nullptr : &at->second;
}

const JobRecord* ControlStore::job(JobId id) const {
  auto at = jobs_.find(id);
  return at == jobs_.end() ? nullptr : &at->second;
}

const ProcessRecord* ControlStore::process(ProcessId id) const {
  auto at = processes_.find(id);
  return at == processes_.end() ? nullptr : &at->second;
}

bool ControlStore::wants(const PlaceActor& place) const {
  const ActorRecord* record = actor(place.spec->actor);
  return record != nullptr && record->incarnation == place.incarnation && record->node == place.node &&
         record->process == place.process && !record->ending;
}

ActorId ControlStore::named(const std::string& name) const {
  auto at = names_.find(name);
  return at == names_.end() ? ActorId{} : at->second;
}

}  // namespace troupe::gcs
