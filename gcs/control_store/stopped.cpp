// A durable actor that dies is stopped: its record, its journal and its program are kept, so that it can be
// resumed under the same ID. Its state is deleted only on request, or if it has no name and its owner has
// finished in order or was deleted, after which no program could ask for it.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

Error cannot_resume(ErrorKind kind, ActorId actor, const char* why) {
  return {kind, fmt::format("cannot resume actor {}: {}", to_string(actor), why)};
}

}  // namespace

void ControlStore::stop_if_durable(ActorRecord& record) {
  // Even one that never started may have calls waiting for it in the outboxes of others.
  bool is_wanted = !record.spec->name.empty() || (record.served && record.departure == Departure::failure);
  if (record.spec->follows_owner && record.spec->name.empty()) {
    const ActorRecord* owner = actor(record.spec->owner);
    is_wanted = owner != nullptr && !owner->is_deleted();
  }
  record.is_stopped =
      record.settled_spec()->durability && record.departure != Departure::deletion && is_wanted;
  if (record.is_stopped) stopped_.emplace(record.spec->full_name(), record.spec->actor);
}

void ControlStore::delete_stopped(ActorRecord& record, Actions& out) {
  if (!std::exchange(record.is_stopped, false)) return;
  stopped_.erase({record.spec->full_name(), record.spec->actor});
  record.failure = failure(ErrorKind::cancelled, "its state was deleted", record);
  persist(record, out);
  delete_stopped_followers(record, out);
  if (record.in_job.linked) return;  // Its process has yet to exit.
  dead_actors_.push_back(record.spec->actor);
  release_claim(record.job);
}

void ControlStore::delete_stopped_followers(const ActorRecord& owner, Actions& out) {
  for (ActorId id : followers_of(owner.spec->actor))
    if (actors_.at(id).spec->name.empty()) delete_stopped(actors_.at(id), out);
}

const ActorRecord* ControlStore::stopped_named(const std::string& name) const {
  auto after = stopped_.upper_bound({name, ActorId{UINT64_MAX}});
  if (name.empty() || after == stopped_.begin() || std::prev(after)->first != name) return nullptr;
  return actor(std::prev(after)->second);
}

// Returns the stopped actor that this spawn asks for, or null.
const ActorRecord* ControlStore::resumed_by(const ActorSpec& spec) const {
  if (!spec.get_or_create || !spec.durability || named(spec.full_name())) return nullptr;
  const ActorRecord* stopped = stopped_named(spec.full_name());
  return stopped != nullptr && stopped->spec->class_name == spec.class_name ? stopped : nullptr;
}

// The options of an actor cannot change while it holds resources.
bool ControlStore::must_defer(const Spawn& spawn) const {
  return std::ranges::any_of(spawn.actors, [this](const SpecPtr& spec) {
    const ActorRecord* stopped = resumed_by(*spec);
    return stopped != nullptr && has_exiting_process(*stopped);
  });
}

void ControlStore::retry_deferred_spawns(Actions& out) {
  for (Spawn& spawn : std::exchange(deferred_spawns_, {})) on(spawn, out);
}

// The actor takes the options of the spawn, but keeps the arguments and the journal that its state came from.
SpawnResult ControlStore::resume_for(ActorRecord& record, const ActorSpec& asked, JobId job, Actions& out) {
  const Durability& kept = *record.spec->durability;
  bool has_state = record.served || record.spec->partitions() > 0;  // Its other partitions may have served.
  if (std::string problem = why_keys_differ(*record.spec, asked); !problem.empty()) {
    problem = fmt::format("the stopped durable actor {} cannot be resumed: {}", asked.name, problem);
    return {asked.actor, std::make_shared<Error>(ErrorKind::invalid_argument, std::move(problem))};
  }
  // A drain or a backup may have moved the journal to the store, which is at least as safe as any choice.
  bool may_stay = asked.durability->is_place_default || kept.place == Durability::Place::store;
  if (has_state && !may_stay &&
      (kept.place != asked.durability->place || kept.path != asked.durability->path)) {
    return {
        asked.actor,
        std::make_shared<Error>(
            ErrorKind::invalid_argument,
            fmt::format("the stopped durable actor {} has its journal in another location; use the one that "
                        "`troupe durable list` shows, or delete the actor",
                        asked.name))};
  }
  ActorSpec spec = asked;
  spec.actor = record.spec->actor;
  if (has_state) {
    spec.args = record.spec->args;
    spec.durability->continue_in(kept);
  } else {
    record.home.clear();
  }
  record.resumed_as = asked.actor;
  JobId before = record.job;
  bool moves = !record.served || is_same_build(before, job);
  resume(record, std::move(spec), moves ? job : before, out);
  // A detached actor changes its build only in take_over().
  if (!moves && !asked.detached)
    begin_upgrade(record, {.from = before, .to = job, .consent = {}});
  else
    upgrade_followers(record, {}, Upgrade::kDefaultTimeout, out);
  return {record.spec->actor, nullptr, true};
}

void ControlStore::on(ResumeActor& e, Actions& out) {
  auto at = actors_.find(e.actor);
  auto refusal = at != actors_.end() && at->second.is_stopped
                     ? resume_in_place(at->second, out)
                     : cannot_resume(ErrorKind::invalid_argument, e.actor, "it is not stopped");
  if (refusal) return reply(e.request, std::move(*refusal), turn_, out);
  reply(e.request, Done{"actor " + to_string(e.actor)}, at->second.written, out);
}

// The actor becomes detached, unless it follows an owner.
std::optional<Error> ControlStore::resume_in_place(ActorRecord& record, Actions& out) {
  ActorSpec spec = *record.spec;
  if (has_exiting_process(record))
    return cannot_resume(ErrorKind::unavailable, spec.actor, "its process has not exited yet");
  if (named(spec.full_name()))
    return cannot_resume(ErrorKind::already_exists, spec.actor, "another actor has its name");
  const ActorRecord* owner = spec.follows_owner ? actor(spec.owner) : nullptr;
  if (owner != nullptr && owner->is_stopped)
    return cannot_resume(ErrorKind::invalid_argument, spec.actor,
                         "it resumes with its owner, which is stopped");
  if (owner == nullptr || owner->is_deleted()) {
    spec.detached = true;
    spec.follows_owner = false;
    spec.owner = {};
  }
  spec.seat = {};
  resume(record, std::move(spec), record.job, out);
  return std::nullopt;
}

void ControlStore::resume(ActorRecord& record, ActorSpec spec, JobId job, Actions& out) {
  stopped_.erase({spec.full_name(), spec.actor});
  if (!spec.name.empty()) names_.emplace(spec.full_name(), spec.actor);
  replace_spec(record, std::make_shared<const ActorSpec>(std::move(spec)));
  record.is_stopped = false;
  record.departure = Departure::failure;
  record.restarts = record.failed_starts = 0;
  record.history = {};
  record.avoided.clear();
  jobs_.at(job).actors.add(record);
  ++jobs_.at(job).live;
  release_claim(std::exchange(record.job, job));
  link_to_owner(record);
  advance(record, Trigger::resumed, out);
  enqueue(record);
  resume_followers(record, out);
}

}  // namespace troupe::gcs
