// What drivers and workers ask for, and what agents report of single actors.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kLongestName = 256;

Cause refusal(ErrorKind kind, std::string message) {
  return std::make_shared<Error>(kind, std::move(message));
}

}  // namespace

Cause ControlStore::check_spec(const ActorSpec& spec) {
  if (auto ok = check_request(spec.resources); !ok) return std::make_shared<Error>(ok.error());
  if (spec.name.size() > kLongestName)
    return refusal(
        ErrorKind::invalid_argument,
        fmt::format("an actor's name must be at most {} bytes, got {}", kLongestName, spec.name.size()));
  if (spec.get_or_create && spec.name.empty()) {
    return refusal(ErrorKind::invalid_argument, "get_or_create requires a name");
  }
  const KeyPartitioning& keys = spec.partitioning;
  bool has_valid_ids = (spec.actor.value & kActorsPerProcess) + keys.count <= kActorsPerProcess + 1;
  if (keys.count > 0 &&
      (keys.count > kMaxKeyPartitions || keys.index != 0 || !has_valid_ids || spec.name.empty()))
    return refusal(ErrorKind::invalid_argument, "the partitions of a keyed service are invalid");
  if ((keys.count > 0 || spec.follows_owner) && !spec.durability)
    return refusal(ErrorKind::invalid_argument, "only a durable actor can have keys or follow its owner");
  if (spec.follows_owner && (spec.detached || !spec.owner))
    return refusal(ErrorKind::invalid_argument, "an actor without an owner cannot follow one");
  if (spec.max_restarts < -1) {
    return refusal(ErrorKind::invalid_argument,
                   fmt::format("max_restarts must be >= 0, or -1 for unlimited, got {}", spec.max_restarts));
  }
  return nullptr;
}

void ControlStore::on(Spawn& e, Actions& out) {
  if (must_defer(e)) return deferred_spawns_.push_back(std::move(e));
  std::vector<SpawnResult> results;
  results.reserve(e.actors.size());
  auto from = processes_.find(e.session);
  Turn after = 0;
  for (SpecPtr& spec : e.actors) {
    // Those with a name do not wait in a program's queue, and come before earlier ones.
    if (from != processes_.end() && spawner_of(spec->actor) == e.session && spec->name.empty()) {
      from->second.spawned = std::max(from->second.spawned, spec->actor.value & kActorsPerProcess);
      from->second.spawned_at = now_;
    }
    if (from == processes_.end() || from->second.ending) {
      after = turn_;  // for good, as below
      results.push_back({spec->actor, refusal(ErrorKind::cancelled, "the session's process has exited")});
    } else {
      results.push_back(spawn_one(e.session, from->second, std::move(spec), after, out));
    }
  }
  reply(e.request, std::move(results), after, out);
}

SpawnResult ControlStore::spawn_one(ProcessId session, const ProcessRecord& from, SpecPtr spec, Turn& after,
                                    Actions& out) {
  ActorId id = spec->actor;
  if (spawner_of(id) != session || (id.value & kActorsPerProcess) == 0) {
    return {id,
            refusal(ErrorKind::invalid_argument,
                    "actor id " + to_string(id) + " is not in the block of process " + to_string(session))};
  }
  if (auto known = actors_.find(id); known != actors_.end()) {
    after = std::max(after, known->second.written);
    if (*known->second.spec == *spec) return {id, nullptr};  // sent again
    return {id,
            refusal(ErrorKind::already_exists, "actor id " + to_string(id) + " is taken by another actor")};
  }
  // The scheduler keeps actors and gangs in one table.
  if (gangs_.contains({id.value}))
    return {id, refusal(ErrorKind::already_exists, "actor ID " + to_string(id) + " is taken by a gang")};
  if (Cause bad = check_spec(*spec)) return {id, bad};
  for (ActorId other{id.value + 1}; other.value < id.value + spec->partitions(); ++other.value) {
    if (actors_.contains(other) || gangs_.contains({other.value}))
      return {id, refusal(ErrorKind::already_exists, "actor ID " + to_string(other) + " is taken")};
  }
  auto gang = gangs_.find(spec->seat.gang);
  bool has_seat = spec->seat.gang && !spec->seat.elsewhere;
  if (has_seat) {
    if (gang == gangs_.end() || gang->second.removed) {
      after = turn_;
      return {id, refusal(ErrorKind::cancelled, "its gang was removed, or the gang's owner exited")};
    }
    if (!spec->node.empty() || spec->has_journal_on_node())
      return {id, refusal(ErrorKind::invalid_argument,
                          "an actor in a gang is placed with the gang: omit node(), and keep its journal in "
                          "the store or in a directory that all nodes share")};
  }
  if (spec->owner && !spec->detached) {
    auto at = actors_.find(spec->owner);
    bool there = at != actors_.end() && at->second.process == session && !at->second.ending &&
                 (at->second.phase == ActorPhase::starting || at->second.phase == ActorPhase::alive);
    if (!there) {
      after = turn_;
      return {id,
              refusal(ErrorKind::cancelled, fmt::format("its owner {} has exited", to_string(spec->owner)))};
    }
  }
  if (const ActorRecord* follower = spawned_before(*spec)) {
    ActorId known = follower->spec->actor;
    if (follower->is_stopped) resume_in_place(actors_.at(known), out);
    after = std::max(after, follower->written);
    return {known, nullptr};
  }
  std::string warning;
  if (const ActorRecord* owner = spec->follows_owner && spec->name.empty() ? actor(spec->owner) : nullptr;
      owner != nullptr && owner->upgrade && owner->upgrade->is_trial && !followers_of(spec->owner).empty()) {
    warning = fmt::format(
        "the new build of actor {} spawns a new {} without state, because none of its durable "
        "children has that class and those arguments; a child with a name keeps its state when its "
        "arguments change",
        to_string(spec->owner), spec->class_name);
  }
  if (!spec->name.empty()) {
    auto taken = names_.find(spec->full_name());
    if (taken != names_.end()) {
      const ActorRecord& holder = actors_.at(taken->second);
      after = std::max(after, holder.written);
      if (spec->get_or_create && holder.spec->class_name == spec->class_name)
        return {taken->second, nullptr, holder.resumed_as == id};
      return {id, refusal(ErrorKind::already_exists, "the name " + spec->name + " is taken by actor " +
                                                         to_string(taken->second) + " of class " +
                                                         holder.spec->class_name)};
    }
    if (const ActorRecord* stopped = resumed_by(*spec)) {
      after = turn_;
      return resume_for(actors_.at(stopped->spec->actor), *spec, from.job, out);
    }
    if (const ActorRecord* stopped = stopped_named(spec->full_name())) {
      if (stopped->spec->partitions() > 0) {
        return {id, refusal(ErrorKind::already_exists,
                            fmt::format("the name {0} belongs to a stopped service with keys; resume it with "
                                        "get_or_create(), or run `troupe durable delete {0}`",
                                        spec->name))};
      }
      warning = fmt::format(
          "the new actor {0} starts without the state that the stopped durable actor {1} of that name has "
          "kept; "
          "get_or_create() with the same class and durable() resumes that actor, and `troupe durable delete "
          "{1}` "
          "deletes it",
          spec->name, to_string(stopped->spec->actor));
    }
    names_.emplace(spec->full_name(), id);
  }
  after = std::max(after, add_actor(spec, from.job, out).written);
  for (std::uint16_t index = 1; index < spec->partitions(); ++index)
    add_actor(partition_spec(*spec, index), from.job, out);
  return {id, nullptr, false, std::move(warning)};
}

ActorRecord& ControlStore::add_actor(SpecPtr spec, JobId job_id, Actions& out) {
  ActorRecord& record = actors_[spec->actor];
  record.spec = std::move(spec);
  record.job = job_id;
  ++counts_[static_cast<int>(ActorPhase::pending)];
  JobRecord& job = jobs_.at(job_id);
  ++job.live;
  job.actors.add(record);
  link_to_owner(record);
  index_follower(*record.spec);
  persist(record, out);
  enqueue(record);
  // Those who got the handle before this arrived are waiting without a record; they go on waiting with it.
  answer_waiters(record, out);
  return record;
}

// Requires that its owner and its gang exist.
void ControlStore::link_to_owner(ActorRecord& record) {
  const ActorSpec& spec = *record.spec;
  if (spec.seat.gang && !spec.seat.elsewhere) gangs_.at(spec.seat.gang).actors.add(record);
  if (spec.detached) return;
  if (spec.owner)
    actors_.at(spec.owner).children.add(record);
  else
    processes_.at(record.spawner()).owned.add(record);
}

// Of an actor without a record. Of very many, the last come long after the first, and others may have their
// handles by then.
bool ControlStore::may_be_spawned(ActorId id, Time& until) const {
  auto spawner = processes_.find(spawner_of(id));
  if (spawner == processes_.end() || (id.value & kActorsPerProcess) <= spawner->second.spawned) return false;
  until = spawner->second.spawned_at + options_.unknown_actor;
  return until > now_;
}

bool ControlStore::answers(const ActorRecord& record, const Waiter& waiter) {
  if (waiter.now || record.phase == ActorPhase::dead || record.infeasible || cannot_start(record))
    return true;
  std::uint32_t after = waiter.after;
  bool between = record.phase == ActorPhase::restarting || record.incarnation > after;
  if (waiter.over && after > 0 && record.incarnation >= after && between) return true;
  return record.phase == ActorPhase::alive && record.incarnation > after;
}

void ControlStore::on(Resolve& e, Actions& out) {
  auto at = actors_.find(e.actor);
  Waiter waiter{e.request, e.session, e.after, e.over, e.now, 0};
  if (at != actors_.end() && answers(at->second, waiter)) {
    reply(e.request, state_of(at->second), at->second.written, out);
    return;
  }
  if (at == actors_.end()) {
    // Its spawn may still be on the way if its spawner lives; otherwise it never comes.
    waiter.deadline = processes_.count(spawner_of(e.actor)) != 0 ? now_ + options_.unknown_actor : now_;
    wakes_.insert({waiter.deadline, e.actor});
  }
  waiters_[e.actor].push_back(waiter);
}

void ControlStore::on(Find& e, Actions& out) {
  auto at = names_.find(e.name);
  if (at == names_.end()) {
    const char* hint = stopped_named(e.name) != nullptr ? ": it is stopped; see `troupe durable list`" : "";
    reply(e.request, Error(ErrorKind::not_found, fmt::format("actor {} not found{}", e.name, hint)), 0, out);
    return;
  }
  const ActorRecord& record = actors_.at(at->second);
  reply(e.request, state_of(record), record.written, out);
}

void ControlStore::on(Kill& e, Actions& out) {
  auto at = actors_.find(e.actor);
  if (at == actors_.end()) {
    reply(e.request, Error(ErrorKind::not_found, fmt::format("actor {} not found", to_string(e.actor))),
          turn_, out);
    return;
  }
  ActorRecord& record = at->second;
  std::uint32_t over = record.incarnation;
  Cause why = failure(ErrorKind::cancelled, "it was killed", record);
  if (e.no_restart && record.spec->partitioning.index > 0 && !record.is_deleted()) {
    std::string refused = fmt::format("actor {} is one partition of {}, which can be deleted only as a whole",
                                      to_string(e.actor), record.spec->partitioning.service);
    return reply(e.request, Error(ErrorKind::invalid_argument, std::move(refused)), 0, out);
  }
  if (e.no_restart) {
    record.departure = Departure::deletion;
    delete_stopped(record, out);
    doom(record, why, out);
  } else if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive) {
    incarnation_over(record, why, Lease::held, true, out);
  }
  for (std::uint16_t index = 1; index < record.spec->partitions() && !e.no_restart; ++index) {
    Kill partition{0, {e.actor.value + index}, false};
    on(partition, out);
  }
  if (record.is_deleted()) over = kAllIncarnations;
  reply(e.request, Done{"actor " + to_string(e.actor), over}, record.written, out);
}

void ControlStore::on(ActorAlive& e, Actions& out) {
  auto at = actors_.find(e.actor);
  auto node = nodes_.find(e.node);
  if (node == nodes_.end() || node->second.phase != NodePhase::alive) return;
  bool current = at != actors_.end() && at->second.node == e.node && at->second.incarnation == e.incarnation;
  if (!current) {  // a fenced incarnation; it must go
    out.push_back({0, Destroy{e.node, e.actor, e.incarnation}});
    return;
  }
  ActorRecord& record = at->second;
  if (record.phase != ActorPhase::starting) return;
  ProcessRecord& process = processes_.at(record.process);
  // Thousands of actors share one copy.
  auto& known = process.endpoints;
  auto same =
      std::find_if(known.begin(), known.end(), [&](const auto& endpoint) { return *endpoint == e.endpoint; });
  if (same == known.end()) {
    same = known.insert(known.end(), std::make_shared<const Endpoint>(std::move(e.endpoint)));
  }
  record.endpoint = *same;
  record.alive_since = now_;
  if (record.spec->durability && !record.served) {
    // From now on there is something to lose: known before anybody can call it.
    record.served = true;
    persist(record, out);
  }
  record.failed_starts = 0;
  // Callers never learn of an incarnation that only saves the state for the next build.
  if (record.upgrade && !record.upgrade->is_trial) return continue_upgrade(record, out);
  if (record.upgrade) complete_upgrade(record, out);
  advance(record, Trigger::alive, out);
}

void ControlStore::on(ActorFailed& e, Actions& out) {
  auto at = actors_.find(e.actor);
  if (at == actors_.end() || at->second.node != e.node || at->second.incarnation != e.incarnation || !e.node)
    return;
  ActorRecord& record = at->second;
  Cause why = e.failure ? e.failure : failure(ErrorKind::actor_died, "it exited", record);
  // A light actor is gone with its report; a process of its own, and the GPU memory it maps, may need a kill.
  bool gone = record.spec->isolation == Isolation::light && !e.may_run;
  incarnation_over(record, std::move(why), gone ? Lease::gone : Lease::held, true, out);
}

void ControlStore::on(ActorDestroyed& e, Actions& out) {
  auto at = actors_.find(e.actor);
  if (at == actors_.end() || at->second.node != e.node || at->second.incarnation != e.incarnation || !e.node)
    return;
  if (at->second.ending) release_lease(at->second, out);
}

ActorState ControlStore::state_of(const ActorRecord& record) const {
  ActorState state{record.spec->actor, record.incarnation, record.phase, record.infeasible, nullptr, nullptr,
                   record.spec};
  if (record.phase == ActorPhase::alive) state.endpoint = record.endpoint;
  if (record.phase != ActorPhase::alive) state.failure = record.failure;
  if (record.infeasible) state.failure = failure(ErrorKind::infeasible, waiting_reason(record), record);
  if (!record.infeasible && record.phase != ActorPhase::dead && cannot_start(record)) {
    auto why = std::make_shared<Error>(
        *failure(ErrorKind::actor_died, "it cannot start: " + record.failure->message, record));
    why->cause = record.failure;
    state.failure = std::move(why);
    state.infeasible = true;
  }
  state.is_stopped = record.is_stopped;
  return state;
}

std::string ControlStore::waiting_reason(const ActorRecord& record) const {
  const GangRecord* gang = this->gang(record.spec->seat.gang);
  bool waits_with_gang = gang != nullptr && gang->phase == GangPhase::waiting && !record.spec->seat.elsewhere;
  if (waits_with_gang && placement_.waits(record.spec->actor)) return state_of(*gang).waiting;
  if (record.queued && waits_in_queue(*record.spec) && !record.infeasible &&
      placement_.waits(record.spec->actor))
    return queue_reason({record.spec->actor.value});
  if (placement_.waits(record.spec->actor)) return placement_.reason(record.spec->actor);
  if (record.is_stopped) return "stopped, and its state is kept: " + record.failure->message;
  if (record.upgrade && !record.upgrade->is_trial && record.endpoint)
    return "saving its state for an upgrade";
  if (record.phase != ActorPhase::restarting) return {};
  if (record.node) return "waiting for its previous process to exit";
  std::string ended = record.failure ? record.failure->message : "";
  return "in restart backoff" +
         (ended.empty() ? "" : fmt::format(" after a failure: {}", ended.substr(0, ended.find('\n'))));
}

}  // namespace troupe::gcs
