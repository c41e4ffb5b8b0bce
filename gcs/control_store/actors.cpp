// The life of actors: from spawn to burial.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

Cause ControlStore::failure(ErrorKind kind, std::string message, const ActorRecord& record) const {
  auto error = std::make_shared<Error>(kind, std::move(message));
  error->actor = record.spec->actor;
  error->incarnation = record.incarnation;
  error->node = record.node;
  return error;
}

namespace {

// One failure may be chance. Once a node is avoided each of the others gets one try, so that few restarts
// reach the one that has what the actor needs.
void note_where_it_failed(ActorRecord& record) {
  constexpr std::size_t kMostAvoided = 64;
  if (record.history.strikes == 1) record.avoided.clear();
  if (record.avoided.empty()) return;
  std::erase(record.avoided, record.node);
  if (record.avoided.size() == kMostAvoided) record.avoided.erase(record.avoided.begin());
  record.avoided.push_back(record.node);
}

}  // namespace

void ControlStore::doom_children(const ActorRecord& owner, bool followers) {
  owner.children.each([&](ActorRecord& child) {
    if (child.spec->follows_owner != followers) return;
    child.departure = std::max(child.departure, std::min(owner.departure, Departure::orderly));
    std::string why = fmt::format("its owner {} exited", to_string(owner.spec->actor));
    doomed_.push_back({child.spec->actor, failure(ErrorKind::cancelled, std::move(why), child)});
  });
}

// The one place where an actor's phase changes.
bool ControlStore::advance(ActorRecord& record, Trigger trigger, Actions& out) {
  std::optional<Step> next = step(record.phase, trigger);
  if (!next) return false;
  --counts_[static_cast<int>(record.phase)];
  ++counts_[static_cast<int>(next->to)];
  record.phase = next->to;
  if (next->effects & kBegin) {
    ++record.incarnation;
    record.infeasible = false;
    record.wake_at = 0;
  }
  if (next->to != ActorPhase::alive) record.endpoint = nullptr;
  if (next->effects & kPersist) persist(record, out);
  if (next->effects & kBury) {
    stop_if_durable(record);
    doom_children(record, true);
    if (!record.is_stopped) delete_stopped_followers(record, out);
    auto named = names_.find(record.spec->full_name());
    if (named != names_.end() && named->second == record.spec->actor) names_.erase(named);
    placement_.cancel(record.spec->actor);
    if (!record.node) withdraw(record);
    record.infeasible = false;
    record.wake_at = 0;
    JobRecord& job = jobs_.at(record.job);
    --job.live;
    if (record.in_owner.linked) {
      auto owner = actors_.find(record.spec->owner);
      if (owner != actors_.end()) owner->second.children.remove(record);
      if (!record.spec->owner) processes_.at(record.spawner()).owned.remove(record);
    }
  }
  if (next->effects & kAnnounce) announce(record, out);
  if ((next->effects & kRequeue) && !record.node) requeue(record, now_);
  if (next->effects & kBury) bury_if_gone(record, out);
  return true;
}

// Counts this restart, if it may be.
bool ControlStore::restart_left(ActorRecord& record) const {
  std::int32_t most = record.spec->max_restarts;
  Time window = record.spec->restart_window;
  if (most < 0) return true;
  if (window == 0) return record.restarts < static_cast<std::uint32_t>(most);
  std::erase_if(record.history.recent, [&](Time at) { return now_ - at >= window; });
  if (record.history.recent.size() >= static_cast<std::size_t>(most)) return false;
  record.history.recent.push_back(now_);
  return true;
}

// The current incarnation has ended, or must. `held`: its process may still run, so the node is told to end
// it and what it holds is free only then.
void ControlStore::incarnation_over(ActorRecord& record, Cause why, Lease lease, bool may_restart,
                                    Actions& out, bool counts) {
  bool live = record.phase == ActorPhase::starting || record.phase == ActorPhase::alive;
  bool was_starting = record.phase == ActorPhase::starting && counts && may_restart && !ending_;
  // The failures of a new build must not use up the restarts of the old one.
  if (record.upgrade && record.upgrade->is_trial) counts = false;
  if (live) {
    doom_children(record, false);
    record.failure = std::move(why);
    remove_gangs_of(record.process, record.spec->actor, "the owner of its gang exited", out);
  }
  if (live && !ending_ && counts) {
    RestartHistory& history = record.history;
    if (record.alive_since != 0 && now_ - record.alive_since >= options_.steady) history.strikes = 0;
    ++history.strikes;
    history.suspect_failures = history.suspect == record.node ? history.suspect_failures + 1 : 1;
    history.suspect = record.node;
    note_where_it_failed(record);
    history.failed_at = now_;
    record.alive_since = 0;
  }
  if (live && ending_) record.history.strikes = 0;  // the next head does not hold it against it
  if (lease == Lease::held) {
    order_destroy(record, out);
  } else {
    release_lease(record, out);
  }
  if (!live) return;
  // An upgrade is the remedy for a build that cannot start, so the actor must not stop before its trial.
  if (record.upgrade && was_starting) counts = false;
  bool again = may_restart && (ending_ || !counts || restart_left(record));
  over_.push_back({record.spec->actor, record.incarnation, record.failure, !again});
  if (again) {
    if (!ending_ && counts) ++record.restarts;
    if (was_starting && is_own_fault(*record.failure) && !cannot_start(record)) ++record.failed_starts;
    advance(record, Trigger::failed, out);
    if (was_starting) start_failed(record, out);
  } else {
    advance(record, Trigger::doomed, out);
  }
}

void ControlStore::doom(ActorRecord& record, Cause why, Actions& out) {
  if (record.phase == ActorPhase::dead) return;
  if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive) {
    incarnation_over(record, std::move(why), Lease::held, false, out);
  } else {
    record.failure = std::move(why);
    over_.push_back({record.spec->actor, record.incarnation, record.failure, true});
    advance(record, Trigger::doomed, out);
  }
}

void ControlStore::doom_the_doomed(Actions& out) {
  while (!doomed_.empty()) {
    Doomed next = std::move(doomed_.back());
    doomed_.pop_back();
    auto at = actors_.find(next.actor);
    if (at != actors_.end()) doom(at->second, std::move(next.why), out);
  }
}

void ControlStore::order_destroy(ActorRecord& record, Actions& out) {
  if (!record.node || record.ending) return;
  record.ending = true;
  if (nodes_.at(record.node).phase == NodePhase::alive) {
    out.push_back({turn_, Destroy{record.node, record.spec->actor, record.incarnation}});
  }
}

void ControlStore::release_lease(ActorRecord& record, Actions& out) {
  if (!record.node) return;
  NodeId node = record.node;
  ProcessId process_id = record.process;
  lend(record, false);
  close_allocation(record, out);
  GangId gang = record.bundle == kAnyBundle ? GangId{} : record.spec->seat.gang;
  if (gang)
    placement_.give_back(gang, record.bundle, record.spec->resources, record.gpus);
  else
    placement_.give_back(node, record.own_resources(), record.lender ? GpuSlots() : record.gpus);
  nested_.give_back(record);
  record.lender = {};
  evict_borrowers(record.spec->actor, out);
  record.bundle = kAnyBundle;
  ProcessRecord& process = processes_.at(process_id);
  process.hosted.remove(record);
  record.last_node = std::exchange(record.node, {});
  record.last_process = std::exchange(record.process, {});
  record.gpus = {};
  record.ending = false;
  persist(record, out);  // or a head that starts anew would hold what others have been given by then
  if (!process.light) process_over(process_id, record.failure, out);
  JobRecord& job = jobs_.at(record.job);
  JobRecord::OnNode& there = job.nodes[node];
  if (--there.leases == 0 && job.ended && there.started) end_job_on(node, record.job, out);
  if (there.leases == 0 && !there.started && !there.light) {
    job.nodes.erase(node);
    nodes_.at(node).jobs.erase(record.job);
  }
  inherit(record, out);
  withdraw(record);
  if (gang && record.spec->seat.elsewhere) gangs_.at(gang).actors.remove(record);
  if (gang) gang_left(gang, out);
  end_drain_if_alone(node, out);
  if (record.phase == ActorPhase::restarting) requeue(record, now_);
  bury_if_gone(record, out);
  request_journal_move(record, out);
}

// Doubles with each failure in short succession; 0 after the first.
Time ControlStore::back_off(const RestartHistory& history) const {
  if (history.strikes <= 1) return 0;
  std::uint32_t doublings = std::min(history.strikes - 2, 20u);
  return std::min(options_.back_off << doublings, options_.most_back_off);
}

// Back to the queue, after its back-off.
void ControlStore::requeue(ActorRecord& record, Time failed_at) {
  record.wake_at = failed_at + back_off(record.history);
  if (record.wake_at <= now_) return enqueue(record);
  wakes_.insert({record.wake_at, record.spec->actor});
}

void ControlStore::enqueue(ActorRecord& record) {
  record.wake_at = 0;
  if (!placement_.waits(record.spec->actor)) record.enqueued_at = now_;
  if (record.avoided.empty() && record.history.suspect_failures >= 2)
    record.avoided = {record.history.suspect};
  const std::string& node = record.home.empty() ? record.spec->node : record.home;
  Seat seat = record.spec->seat;
  const GangRecord* gang = this->gang(seat.gang);
  seat.queued = seat.elsewhere && gang != nullptr && node.empty() && !record.spec->resources.empty();
  seat.queued |= record.queued || waits_in_queue(*record.spec);
  if (!record.spec->resources.empty()) jobs_.at(record.job).note_request(queue_of(*record.spec));
  placement_.wait(record.spec->actor, record.spec->resources, node, record.avoided, seat, filter_of(record));
  if (seat.queued) beyond_.push_back(record.spec->actor);
  offer_parent_reservation(record);
}

void ControlStore::enqueue_anew(ActorRecord& record) {
  if (!placement_.waits(record.spec->actor)) return;
  placement_.cancel(record.spec->actor);
  withdraw(record);
  record.infeasible = false;
  enqueue(record);
}

void ControlStore::settle(Actions& out) {
  if (ending_) return;
  place_borrowers(out);
  if (escalation_due_) escalate_blocked_actors();
  settle_gangs(out);
  Settled settled;
  placement_.settle(settled);
  for (Grant& grant : settled.granted) begin_incarnation(actors_.at(grant.actor), std::move(grant), out);
  submit_beyond(out);
  if (!escalation_due_) plan_escalation();
  for (ActorId id : settled.judged) {
    auto at = actors_.find(id);
    if (at == actors_.end() || !placement_.waits(id)) continue;
    ActorRecord& record = at->second;
    if (record.infeasible == placement_.infeasible(id)) continue;
    record.infeasible = !record.infeasible;
    announce(record, out);
  }
}

void ControlStore::begin_incarnation(ActorRecord& record, Grant grant, Actions& out) {
  JobRecord& job = jobs_.at(record.job);
  NodeRecord& node = nodes_.at(grant.node);
  JobRecord::OnNode& there = job.nodes[grant.node];
  node.jobs.insert(record.job);
  bool light = record.spec->isolation == Isolation::light;
  ProcessId process = light ? there.light : ProcessId{};
  if (!process) {
    process = {next_id(Counter::process, out)};
    ProcessRecord fresh;
    fresh.job = record.job;
    fresh.node = grant.node;
    fresh.light = light;
    processes_.emplace(process, std::move(fresh));
    node.processes.insert(process);
    if (light) there.light = process;
  }
  record.node = grant.node;
  record.process = process;
  record.gpus = std::move(grant.gpus);
  record.bundle = grant.bundle;
  if (grant.bundle != kAnyBundle) {
    withdraw(record);
    gangs_.at(record.spec->seat.gang).actors.add(record);
  }
  ++there.leases;
  open_allocation(record);
  if (record.spec->has_journal_on_node()) record.home = node.info.name;  // its files lie there
  processes_.at(process).hosted.add(record);
  advance(record, Trigger::placed, out);
  start_job(record.node, record.job, out);
  start_program_check(record, out);
  send_place(record, out);
}

void ControlStore::start_job(NodeId node, JobId job, Actions& out) {
  JobRecord::OnNode& there = jobs_.at(job).nodes[node];
  if (there.started) return;
  there.started = true;
  out.push_back({turn_, StartJob{node, job}});
}

void ControlStore::send_place(const ActorRecord& record, Actions& out) {
  if (awaits_program_check(record)) return;
  // In a gang, an actor that asks for no GPU of its own sees all of its bundle.
  const Part* part = placement_.bundles().part(record.spec->seat.gang, record.bundle);
  const GpuSlots& gpus = part != nullptr && record.gpus.empty() ? part->gpus : record.gpus;
  Recovery recovery{.previous_end = record.failure};
  if (const Upgrade* upgrade = record.upgrade.get(); upgrade != nullptr && upgrade->is_trial) {
    recovery = {true, upgrade->restores, upgrade->consent, nullptr};
    const std::optional<Durability>& before = record.settled_spec()->durability;
    const std::optional<Durability>& after = record.spec->durability;
    if (record.served && (before->place != after->place || before->path != after->path))
      recovery.previous_journal = before;
  }
  out.push_back({turn_, PlaceActor{record.node, record.spec, record.incarnation, record.job, record.process,
                                   gpus, record.served, std::move(recovery)}});
}

void ControlStore::announce(ActorRecord& record, Actions& out) {
  ProcessId session = record.spawner();
  if (processes_.count(session) != 0 || last_told_.contains(session))
    out.push_back({record.written, Notify{session, state_of(record)}});
  answer_waiters(record, out);
}

void ControlStore::answer_waiters(const ActorRecord& record, Actions& out) {
  auto at = waiters_.find(record.spec->actor);
  if (at == waiters_.end()) return;
  std::erase_if(at->second, [&](const Waiter& waiter) {
    if (!answers(record, waiter)) return false;
    reply(waiter.request, state_of(record), record.written, out);
    return true;
  });
  if (at->second.empty()) waiters_.erase(at);
}

// Dead and without lease: only the record is left, among the last of its kind.
void ControlStore::bury_if_gone(ActorRecord& record, Actions& out) {
  if (record.phase != ActorPhase::dead || record.node || !record.in_job.linked) return;
  JobId job = record.job;
  // The state belongs to the build that has served last.
  record.job = record.upgrade ? record.upgrade->from : record.next_job();
  replace_spec(record, record.settled_spec());
  record.next_spec = nullptr;
  if (record.is_stopped)
    ++jobs_.at(record.job).heirs;
  else
    dead_actors_.push_back(record.spec->actor);
  name_heir(record, {});
  if (record.upgrade) fail_upgrade(record, "it has exited", record.failure, out);
  jobs_.at(job).actors.remove(record);
  if (record.in_gang.linked) {
    GangId id = record.spec->seat.gang;
    GangRecord& gang = gangs_.at(id);
    gang.actors.remove(record);
    if (gang.spec->ends_with_actors && gang.actors.empty()) remove_gang(id, "its actors have exited", out);
    gang_left(id, out);
  }
  close_job_if_gone(job);
}

}  // namespace troupe::gcs
