// A follower is a durable child of a durable actor, or a further partition of a keyed service. It belongs to
// its owner's state instead of to one incarnation, so it survives the owner's restarts. It is stopped,
// resumed and upgraded with its owner, and is deleted with it unless it has a name.
#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

SpecPtr ControlStore::partition_spec(const ActorSpec& first, std::uint16_t index) {
  auto spec = std::make_shared<ActorSpec>(first);
  spec->actor.value += index;
  spec->name.clear();
  spec->owner = first.actor;
  spec->detached = spec->get_or_create = false;
  spec->follows_owner = true;
  spec->partitioning.index = index;
  spec->durability->key += index;
  return spec;
}

// Returns the nearest actor, beginning with this one, that follows no other.
const ActorRecord& ControlStore::leader_of(const ActorRecord& record) const {
  const ActorRecord* leader = &record;
  while (leader->spec->follows_owner && actors_.contains(leader->spec->owner))
    leader = actor(leader->spec->owner);
  return *leader;
}

void ControlStore::index_follower(const ActorSpec& spec) {
  if (spec.follows_owner) followers_.emplace(spec.owner, spec.durability->key, spec.actor);
}

void ControlStore::unindex_follower(const ActorSpec& spec) {
  if (spec.follows_owner) followers_.erase({spec.owner, spec.durability->key, spec.actor});
}

void ControlStore::replace_spec(ActorRecord& record, SpecPtr spec) {
  unindex_follower(*record.spec);
  record.spec = std::move(spec);
  index_follower(*record.spec);
}

std::vector<ActorId> ControlStore::followers_of(ActorId owner) const {
  std::vector<ActorId> all;
  for (auto at = followers_.lower_bound({owner, 0, {}}); at != followers_.end(); ++at) {
    const auto& [its_owner, key, follower] = *at;
    if (its_owner != owner) break;
    if (!actors_.at(follower).is_deleted()) all.push_back(follower);
  }
  std::ranges::sort(all);
  return all;
}

// An owner that has crashed before it could journal a spawn repeats it with the same key.
const ActorRecord* ControlStore::spawned_before(const ActorSpec& spec) const {
  if (!spec.follows_owner) return nullptr;
  for (auto at = followers_.lower_bound({spec.owner, spec.durability->key, {}}); at != followers_.end();
       ++at) {
    const auto& [owner, key, id] = *at;
    if (owner != spec.owner || key != spec.durability->key) break;
    const ActorRecord& follower = actors_.at(id);
    bool is_found_by_name = follower.is_stopped && spec.get_or_create;
    if (!follower.is_deleted() && !is_found_by_name) return &follower;
  }
  return nullptr;
}

bool ControlStore::has_exiting_process(const ActorRecord& record) const {
  return record.in_job.linked ||
         std::ranges::any_of(followers_of(record.spec->actor),
                             [this](ActorId follower) { return has_exiting_process(actors_.at(follower)); });
}

// Returns the options that a partition must take from the first one, or null if it has them.
SpecPtr ControlStore::spec_to_follow(const ActorRecord& follower) const {
  const ActorSpec& own = *follower.settled_spec();
  const ActorRecord* first = actor(own.owner);
  if (own.partitioning.index == 0 || first == nullptr) return nullptr;
  auto wanted = std::make_shared<ActorSpec>(*partition_spec(*first->settled_spec(), own.partitioning.index));
  // A drain may have moved the journals of only some partitions to the store.
  if (wanted->durability->is_place_default) wanted->durability->continue_in(*own.durability);
  return *wanted != own ? SpecPtr(wanted) : nullptr;
}

void ControlStore::upgrade_followers(const ActorRecord& owner, Consent consent, Time timeout, Actions& out) {
  for (ActorId id : followers_of(owner.spec->actor)) {
    ActorRecord& follower = actors_.at(id);
    Upgrade upgrade{.from = follower.next_job(), .to = owner.next_job(), .consent = consent};
    upgrade.to_spec = spec_to_follow(follower);
    upgrade.timeout = timeout;
    if (!follower.is_stopped && (upgrade.to_spec || !is_same_build(upgrade.from, upgrade.to)))
      request_upgrade(follower, std::move(upgrade), out);
  }
}

void ControlStore::resume_followers(const ActorRecord& owner, Actions& out) {
  for (ActorId id : followers_of(owner.spec->actor)) {
    ActorRecord& follower = actors_.at(id);
    if (!follower.is_stopped || named(follower.spec->full_name())) continue;
    ActorSpec spec = *follower.spec;
    if (spec.partitioning.index > 0) spec.seat = owner.spec->seat;  // The earlier gang may be gone.
    resume(follower, std::move(spec), is_same_build(follower.job, owner.job) ? owner.job : follower.job, out);
  }
}

}  // namespace troupe::gcs
