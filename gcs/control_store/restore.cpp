// The tables as the store gave them back, after a restart of the head.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

constexpr Time kRejoinTime = 2'000;  // Healthy agents find a new head well within this time.

struct ControlStore::Restored {
  struct Lost {
    ActorId actor;
    std::string why;
  };
  std::vector<Lost> lost;  // ran where they cannot run
  std::vector<Dangling> dangling;
};

std::vector<Dangling> ControlStore::restore(Snapshot snapshot, Time now, Actions& out) {
  now_ = now;
  for (int i = 0; i < kCounters; ++i)
    next_[i] = limits_[i] = std::max<std::uint64_t>(1, snapshot.counters[i]);
  auto note_age = [&](Time time) {
    oldest_record_ = oldest_record_ == 0 ? time : std::min(oldest_record_, time);
  };
  has_new_dead_nodes_ = true;
  snapshot.ledger.set_max_pages(options_.usage_pages);
  allocations_.restore_ledger(std::move(snapshot.ledger));
  auto by_id = [](const auto& a, const auto& b) { return a.id < b.id; };
  std::sort(snapshot.nodes.begin(), snapshot.nodes.end(), by_id);
  for (StoredNode& stored : snapshot.nodes) {
    NodeRecord node;
    node.info = std::move(stored.info);
    node.joined = stored.joined;
    node.reason = std::move(stored.reason);
    node.health = NodeHealth(std::move(stored.faults));
    node.drain = std::move(stored.drain);
    node.draining = node.drain.has_value();
    node.is_down = stored.is_down;
    node.was_autoscaled = stored.was_autoscaled;
    note_age(node.joined);
    latest_nodes_[node.info.name] = stored.id;
    node.phase = stored.alive ? NodePhase::awaited : NodePhase::dead;
    if (stored.alive) {
      node.deadline = now + options_.grace;
      deadlines_.insert(node.deadline);
      add_to_placement(stored.id, node.info, false);
    } else {
      dead_nodes_.push_back(stored.id);
    }
    next_[0] = limits_[0] = std::max(limits_[0], stored.id.value + 1);
    nodes_.emplace(stored.id, std::move(node));
  }
  for (StoredJob& stored : snapshot.jobs) {
    JobRecord job;
    job.info = std::move(stored.info);
    job.driver = stored.driver;
    job.ended = stored.ended;
    job.started_at = stored.started_at;
    job.ended_at = stored.ended_at;
    job.reason = std::move(stored.reason);
    job.queue = std::move(stored.queue);
    if (!job.ended) {
      job.awaited = true;
      job.deadline = now + options_.grace;
      deadlines_.insert(job.deadline);
      processes_[job.driver].job = job.info.job;
    }
    next_[1] = limits_[1] = std::max(limits_[1], job.info.job.value + 1);
    next_[2] = limits_[2] = std::max(limits_[2], job.driver.value + 1);
    JobId id = job.info.job;
    jobs_.emplace(id, std::move(job));
  }
  std::sort(snapshot.actors.begin(), snapshot.actors.end(),
            [](const StoredActor& a, const StoredActor& b) { return a.spec->actor < b.spec->actor; });
  for (Instance& stored : snapshot.instances) instances_.emplace(stored.number, std::move(stored));
  queues_ = std::move(snapshot.queues);
  if (queues_) scheduler_.configure(*queues_, now_);
  // Before the actors, which hold what they have of them.
  for (const Submission& stored : snapshot.batch.submissions)
    next_[1] = limits_[1] = std::max(limits_[1], stored.id.value + stored.array_size + 1);
  for (BatchJob& job : snapshot.batch.jobs) {
    note_age(job.submitted);
    if (job.state == JobState::waiting) deadlines_.insert(scheduling_resumes_ = now + kRejoinTime);
  }
  batch_.restore(std::move(snapshot.batch), now + options_.grace, now);
  for (StoredGang& stored : snapshot.gangs)
    if (!job_of_gang(stored.spec->demand.id) || prepare_job_gang(stored, out)) restore_gang(stored);
  end_jobs_without_gangs();
  nodes_changed_ = true;
  Restored found;
  for (StoredActor& stored : snapshot.actors) restore_actor(stored, found, out);
  for (const auto& [id, node] : nodes_)
    if (node.health.has_faults())
      apply_faults(id);  // Work may still hold these GPUs, and has claimed them by now.
  for (int i = 0; i < kCounters; ++i) next_[i] = limits_[i] += snapshot.margin;
  for (const StoredActor& stored : snapshot.actors) link_to_owner(stored, found);
  restore_lineage();
  for (auto& [id, job] : jobs_) close_job_if_gone(id);
  doom_the_doomed(out);
  end_the_lost(found, out);
  give_names(snapshot, found, out);
  end_gangs_of_the_lost(out);
  doom_the_doomed(out);
  settle_all(out);
  trim(out);
  return std::move(found.dangling);
}

void ControlStore::restore_actor(StoredActor& stored, Restored& found, Actions& out) {
  ActorId id = stored.spec->actor;
  // No number that a record names is given out again.
  next_[0] = limits_[0] = std::max(limits_[0], stored.node.value + 1);
  next_[1] = limits_[1] = std::max(limits_[1], stored.job.value + 1);
  next_[2] = limits_[2] = std::max({limits_[2], stored.process.value + 1, spawner_of(id).value + 1,
                                    spawner_of(stored.resumed_as).value + 1});
  auto job = jobs_.find(stored.job);
  bool dead = stored.phase == ActorPhase::dead;
  if (job == jobs_.end() && (!dead || stored.is_stopped)) {
    found.dangling.push_back({id, "its job " + to_string(stored.job) + " is not known",
                              "its record was moved to the quarantine", true});
    return;
  }
  ActorRecord& record = actors_[id];
  record.spec = stored.spec;
  record.next_spec = stored.next_spec;
  index_follower(*record.spec);
  record.job = stored.job;
  record.incarnation = stored.incarnation;
  record.restarts = stored.restarts;
  record.failure = stored.failure;
  record.served = stored.served;
  record.home = stored.home;
  record.resumed_as = stored.resumed_as;
  record.is_stopped = stored.is_stopped;
  if (record.is_stopped) stopped_.emplace(record.spec->full_name(), id);
  next_[1] = limits_[1] = std::max(limits_[1], stored.heir.value + 1);
  record.phase = stored.phase == ActorPhase::alive ? ActorPhase::starting : stored.phase;
  restore_history(record, std::move(stored.history));
  std::string problem;
  if (stored.node && job != jobs_.end()) problem = claim_lease(stored);
  bool leased = stored.node && job != jobs_.end() && problem.empty();
  ++counts_[static_cast<int>(record.phase)];
  if (stored.node && !leased) persist(record, out);  // it says so from now on
  if (dead && !leased) {
    replace_spec(record, stored.upgrade && stored.upgrade->from_spec ? stored.upgrade->from_spec
                                                                     : record.settled_spec());
    record.next_spec = nullptr;
    if (stored.upgrade && stored.upgrade->is_trial) record.home = stored.upgrade->from_home;
    if (record.is_stopped)
      ++job->second.heirs;
    else
      dead_actors_.push_back(id);
    return;
  }
  job->second.actors.add(record);
  if (stored.upgrade && jobs_.contains(stored.upgrade->from) && jobs_.contains(stored.upgrade->to))
    begin_upgrade(record, *stored.upgrade);
  bool has_seat = record.spec->seat.gang && !record.spec->seat.elsewhere;
  if (auto gang = gangs_.find(record.spec->seat.gang);
      gang != gangs_.end() && (has_seat || (leased && stored.bundle != kAnyBundle)))
    gang->second.actors.add(record);
  if (leased) hold_lease(record, stored);
  const GangRecord* of = gang(record.spec->seat.gang);
  bool is_beyond_gang = of != nullptr && record.spec->seat.elsewhere && record.spec->node.empty() &&
                        !record.spec->resources.empty();
  if (leased && record.bundle == kAnyBundle && !record.lender &&
      (is_beyond_gang || waits_in_queue(*record.spec)))
    count_in_queue(record);
  if (jobs_.count(stored.heir) != 0) name_heir(record, stored.heir);
  if (dead) return;
  ++job->second.live;
  if (leased) return;
  inherit(record, out);
  if (record.phase == ActorPhase::starting) {
    found.lost.push_back({id, stored.node ? problem : "it has no node"});
    return;
  }
  if (!problem.empty()) found.dangling.push_back({id, problem, "its lease was dropped", false});
  requeue(record, record.history.failed_at);
}

void ControlStore::restore_gang(StoredGang& stored) {
  const Demand& demand = stored.spec->demand;
  GangRecord& record = gangs_[demand.id];
  record.spec = stored.spec;
  record.job = stored.job;
  record.epoch = stored.epoch;
  record.submitted = stored.submitted;
  placement_.add_gang(demand.id, demand.bundles);
  record.infeasible = stored.parts.empty() || !placement_.claim_gang(demand.id, stored.parts);
  nodes_changed_ = true;
  record.removed = stored.removed;
  if (!record.removed && !stored.spec->name.empty() && !job_of_gang(demand.id))
    gang_names_[stored.spec->full_name()] = demand.id;
  if (record.infeasible) return;  // until it is judged
  record.phase = GangPhase::placed;
  // The allocation of a batch job ends with its attempt, even if actors still hold the gang.
  if (!job_of_gang(demand.id) || !record.removed) open_allocation(record, std::move(stored.terms));
  if (record.removed) return placement_.close_gang(demand.id);
  scheduler_.submit(demand_of(record), now_);
  const BatchJob* job = batch_job_of(demand.id);
  scheduler_.started(demand.id, stored.parts,
                     job != nullptr ? std::min(job->history.back().started, now_) : now_,
                     job != nullptr && job->backfilled);
}

void ControlStore::end_gangs_of_the_lost(Actions& out) {
  std::vector<GangId> all;
  for (const auto& [id, record] : gangs_) all.push_back(id);
  for (GangId id : all) {
    const GangRecord& record = gangs_.at(id);
    const ActorRecord* owner = actor(record.spec->owner);
    bool has_owner = record.spec->owner ? owner != nullptr && owner->phase == ActorPhase::starting
                                        : processes_.count(spawner_of(id)) != 0;
    bool has_ended = record.spec->ends_with_actors && record.actors.empty();
    if (record.removed)
      gang_left(id, out);
    else if (has_ended || (!has_owner && !record.spec->detached))
      remove_gang(id, "the owner of its gang exited", out);
    else
      leave_if_broken(id, out);
  }
  // Those whose gang left no record.
  for (auto& [id, record] : actors_) {
    GangId gang = record.spec->seat.gang;
    if (record.phase != ActorPhase::dead && gang && !record.spec->seat.elsewhere && gangs_.count(gang) == 0)
      doomed_.push_back({id, failure(ErrorKind::cancelled, "its gang no longer exists", record)});
  }
}

void ControlStore::restore_history(ActorRecord& record, RestartHistory stored) {
  // A clock that went back since must not stretch a window or a back-off.
  for (Time& at : stored.recent) at = std::clamp<Time>(at, 0, now_);
  stored.failed_at = std::clamp<Time>(stored.failed_at, 0, now_);
  // When it came alive is not written: it counts as steady if it could have been for long enough.
  bool running = record.phase == ActorPhase::starting;
  if (running && now_ - stored.failed_at >= back_off(stored) + options_.steady) stored.strikes = 0;
  record.history = std::move(stored);
}

std::string ControlStore::claim_lease(const StoredActor& stored) {
  if (stored.phase == ActorPhase::pending) return "it has a lease and was never placed";
  auto node = nodes_.find(stored.node);
  if (node == nodes_.end()) return "its node " + to_string(stored.node) + " is not known";
  if (node->second.phase == NodePhase::dead) return "its node " + node->second.info.name + " was lost";
  bool light = stored.spec->isolation == Isolation::light;
  if (auto known = processes_.find(stored.process); known != processes_.end()) {
    const ProcessRecord& process = known->second;
    bool shared = light && process.light && process.job == stored.job && process.node == stored.node;
    if (!shared)
      return fmt::format("its process {} belongs to another actor or job", to_string(stored.process));
  }
  if (stored.lender) {  // A lender has a lower ID than its borrowers, so it is restored by now.
    const ActorRecord* lender = actor(stored.lender);
    bool claimed = lender != nullptr && lender->node == stored.node &&
                   nested_.claim(*stored.spec, stored.gpus, *lender) && placement_.claim(stored.node, {}, {});
    return claimed ? "" : "the actor whose resources it used no longer holds them";
  }
  // The node may have been short of CPUs that others had been lent.
  Resources rest = stored.spec->resources;
  std::int64_t cpus = rest.units("cpu");
  rest.set_units("cpu", 0);
  bool possible = placement_.node(stored.node) != nullptr &&
                  placement_.node(stored.node)->could_hold(stored.spec->resources);
  if (stored.bundle != kAnyBundle) {
    GangId gang = stored.spec->seat.gang;
    const Part* part = placement_.bundles().part(gang, stored.bundle);
    bool claimed = part != nullptr && part->node == stored.node &&
                   placement_.claim(gang, stored.bundle, stored.spec->resources, stored.gpus);
    return claimed ? "" : "its gang no longer holds its reservation";
  }
  bool claimed = placement_.claim(stored.node, stored.spec->resources, stored.gpus);
  if (!claimed && possible && placement_.claim(stored.node, rest, stored.gpus)) {
    placement_.take_cpu_back(stored.node, cpus);
    claimed = true;
  }
  if (!claimed) {
    return fmt::format("its resources are not available on its node {}", node->second.info.name);
  }
  return {};
}

void ControlStore::hold_lease(ActorRecord& record, const StoredActor& stored) {
  bool light = stored.spec->isolation == Isolation::light;
  ProcessRecord& process = processes_[stored.process];
  process.job = stored.job;
  process.node = stored.node;
  process.light = light;
  process.hosted.add(record);
  record.node = stored.node;
  record.process = stored.process;
  record.gpus = stored.gpus;
  record.bundle = stored.bundle;
  record.lender = stored.lender;
  JobRecord::OnNode& there = jobs_.at(stored.job).nodes[stored.node];
  ++there.leases;
  open_allocation(record, stored.terms);
  there.started = true;
  if (light && record.phase != ActorPhase::dead) there.light = stored.process;
  NodeRecord& node = nodes_.at(stored.node);
  node.processes.insert(stored.process);
  node.jobs.insert(stored.job);
}

void ControlStore::link_to_owner(const StoredActor& stored, Restored& found) {
  auto at = actors_.find(stored.spec->actor);
  if (at == actors_.end() || at->second.phase == ActorPhase::dead || stored.spec->detached) return;
  ActorRecord& record = at->second;
  std::string wrong;
  if (ActorId owner = stored.spec->owner) {
    auto known = actors_.find(owner);
    // Between two incarnations an owner has only followers: its other children ended with the first.
    if (known != actors_.end() &&
        (stored.spec->follows_owner ? known->second.phase != ActorPhase::dead
                                    : known->second.phase == ActorPhase::starting)) {
      known->second.children.add(record);
      return;
    }
    wrong = "its owner " + to_string(owner) + (known == actors_.end() ? " is not known" : " is not running");
    found.dangling.push_back({stored.spec->actor, wrong, "it was terminated", false});
  } else {
    ProcessId spawner = record.spawner();
    if (auto known = processes_.find(spawner); known != processes_.end()) {
      known->second.owned.add(record);
      return;
    }
    // Nothing to tell: a worker that hosted nobody any more has left no trace in the store.
    wrong = fmt::format("process {}, which spawned it, is not known", to_string(spawner));
  }
  doomed_.push_back({stored.spec->actor, failure(ErrorKind::actor_died,
                                                 fmt::format("{} after the head restarted", wrong), record)});
}

// Theirs is what becomes of those whose node was lost: they are restarted as their policy says.
void ControlStore::end_the_lost(Restored& found, Actions& out) {
  for (auto& [id, why] : found.lost) {
    ActorRecord& record = actors_.at(id);
    if (record.phase != ActorPhase::starting) continue;  // its owner was not there either
    Cause cause = failure(ErrorKind::actor_died,
                          fmt::format("its process was lost when the head restarted: {}", why), record);
    incarnation_over(record, std::move(cause), Lease::gone, true, out);
    doom_the_doomed(out);
    bool again = record.phase == ActorPhase::restarting;
    found.dangling.push_back({id, why,
                              again ? "its process is considered lost, so it is being restarted"
                                    : "its process is considered lost, so it was terminated",
                              false});
  }
}

// In the order of their ids. A name stands for one living actor: where two have it, one would do what the
// other is there for, so it ends rather than live on without it.
void ControlStore::give_names(const Snapshot& snapshot, Restored& found, Actions& out) {
  for (const StoredActor& stored : snapshot.actors) {
    ActorId id = stored.spec->actor;
    auto at = actors_.find(id);
    if (stored.spec->name.empty() || at == actors_.end() || at->second.phase == ActorPhase::dead) continue;
    auto [holder, first] = names_.emplace(stored.spec->full_name(), id);
    if (first) continue;
    std::string wrong = "its name " + stored.spec->name + " belongs to actor " + to_string(holder->second);
    found.dangling.push_back({id, wrong, "it was terminated", false});
    doom(at->second,
         failure(ErrorKind::actor_died, fmt::format("{} after the head restarted", wrong), at->second), out);
    doom_the_doomed(out);
  }
}

}  // namespace troupe::gcs
