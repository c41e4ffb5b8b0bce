#include "gcs/control_store/restore_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "core/cluster/child_key.h"

namespace troupe::gcs {
namespace {

Error restore_conflict(std::string why) { return {ErrorKind::mismatch, std::move(why)}; }

bool is_same_child(const ActorSpec& kept, const ActorSpec& exported) {
  return kept.class_name == exported.class_name && kept.name == exported.name &&
         kept.owner == exported.owner && kept.partitioning.count == exported.partitioning.count &&
         kept.partitioning.index == exported.partitioning.index;
}

// A process that hosts only an actor of the service exits before the restore.
bool may_spawn_later(const ControlStore& core, ActorId id, const std::set<ActorId>& service) {
  const ProcessRecord* spawner = core.process(spawner_of(id));
  if (spawner == nullptr || (id.value & kActorsPerProcess) <= spawner->spawned) return false;
  return spawner->light ||
         !spawner->hosted.any([&](const ActorRecord& one) { return service.contains(one.spec->actor); });
}

Result<std::shared_ptr<ActorSpec>> plan_child(const ControlStore& core, ActorSpec child,
                                              const std::set<ActorId>& service) {
  const ActorRecord* record = core.actor(child.actor);
  if (service.contains(child.actor) && is_same_child(*record->settled_spec(), child)) {
    auto spec = std::make_shared<ActorSpec>(*record->settled_spec());
    if (spec->durability->key != child.durability->key) spec->args = child.args;
    return spec;
  }
  bool is_taken = record != nullptr ? !record->is_deleted() || record->in_job.linked
                                    : core.gang({child.actor.value}) != nullptr ||
                                          may_spawn_later(core, child.actor, service);
  if (core.named(child.full_name()) ||
      (is_taken && record && record->spec->name == child.name && !child.name.empty())) {
    return restore_conflict(fmt::format(
        "cannot get its child {0} back, because an actor has that name; `troupe durable delete {0}` deletes "
        "that actor and its state",
        child.name));
  }
  if (is_taken) {
    return restore_conflict(
        fmt::format("cannot get its child {} back, because its ID is in use; to restore a whole cluster, use "
                    "`troupe restore`",
                    child.name.empty() ? to_string(child.actor) : child.name));
  }
  if (Cause invalid = child.partitioning.index == 0 ? ControlStore::check_spec(child) : nullptr)
    return *invalid;
  child.seat = {};
  return std::make_shared<ActorSpec>(std::move(child));
}

// A constructor finds its children by keys that follow from its own key and ID, which a restore can change.
// A child that a method has spawned keeps its key, because no call of an export is replayed.
class RestoredKeys {
 public:
  explicit RestoredKeys(const std::vector<SpecPtr>& exported) {
    std::map<ActorId, std::uint64_t> keys;
    std::map<std::pair<ActorId, std::string>, std::uint64_t> counts;
    for (const SpecPtr& one : exported) {
      keys[one->actor] = one->durability->key;
      if (one == exported.front()) continue;
      const std::string description = describe(*one);
      const std::uint64_t earlier = counts[{one->owner, description}]++;
      earlier_spawns_[ChildOrigin{keys.at(one->owner), one->owner, description}.key_in_constructor(
          "", earlier)] = earlier;
    }
  }

  std::uint64_t key_of(const ActorSpec& child, const ActorSpec& restored_parent) const {
    const std::uint64_t parent_key = restored_parent.durability->key;
    if (child.partitioning.index > 0) return parent_key + child.partitioning.index;
    auto found = earlier_spawns_.find(child.durability->key);
    if (found == earlier_spawns_.end()) return child.durability->key;
    return ChildOrigin{parent_key, restored_parent.actor, describe(child)}.key_in_constructor("",
                                                                                              found->second);
  }

 private:
  static std::string describe(const ActorSpec& child) {
    return describe_child(child.class_name, child.name, std::as_bytes(std::span(child.args)));
  }

  std::map<std::uint64_t, std::uint64_t> earlier_spawns_;  // By the keys that the constructors may have used.
};

// The file may have been edited. Other code takes the IDs after a first partition for its other partitions.
bool is_well_formed(const std::vector<SpecPtr>& exported) {
  std::map<ActorId, SpecPtr> earlier;
  std::int64_t missing_partitions = 0;
  for (const SpecPtr& one : exported) {
    if (!one->durability || (one->actor.value & kActorsPerProcess) == 0) return false;
    missing_partitions += std::max<int>(one->partitions(), 1) - 1;
    if (!earlier.empty()) {
      auto owner = earlier.find(one->owner);
      if (!one->follows_owner || one->detached || owner == earlier.end()) return false;
      if (const std::uint16_t index = one->partitioning.index; index > 0) {
        bool is_partition = index < owner->second->partitions() &&
                            one->actor.value == one->owner.value + index && one->name.empty() &&
                            one->resources == owner->second->resources;
        if (!is_partition) return false;
        --missing_partitions;
      }
    }
    if (!earlier.emplace(one->actor, one).second) return false;
  }
  return missing_partitions == 0;
}

}  // namespace

std::vector<ActorId> list_service(const ControlStore& core, ActorId root) {
  std::vector<ActorId> all{root};
  for (std::size_t i = 0; i < all.size(); ++i) all.append_range(core.followers_of(all[i]));
  return all;
}

Result<RestorePlan> plan_restore(const ControlStore& core, const ActorRecord& root,
                                 const std::vector<SpecPtr>& exported) {
  const ActorSpec& first = *root.settled_spec();
  const std::set<ActorId> service(std::from_range, list_service(core, first.actor));
  const std::size_t own_count = std::max<std::size_t>(first.partitions(), 1);
  for (std::size_t i = 1; i < own_count; ++i)
    if (!service.contains({first.actor.value + i}))
      return restore_conflict(fmt::format("has lost its partition {}", i));
  RestorePlan plan;
  if (std::ranges::contains(exported, nullptr)) {
    if (exported.size() != 1 && exported.size() != own_count)
      return restore_conflict(
          fmt::format("has {} partitions, and the export has {}", own_count, exported.size()));
    for (std::size_t i = 0; i < exported.size(); ++i)
      plan.specs.push_back(core.actor({first.actor.value + i})->settled_spec());
    return plan;
  }
  if (!is_well_formed(exported))
    return restore_conflict("cannot be restored from an export whose actors do not form a service");
  const KeyPartitioning& keys = exported.front()->partitioning;
  if (keys.count != first.partitioning.count || keys.index != first.partitioning.index) {
    return restore_conflict(fmt::format(
        "has {} partitions, and the export {}", first.partitioning.count,
        keys.count == first.partitioning.count ? "is of another one" : fmt::format("has {}", keys.count)));
  }
  const bool has_children = exported.size() > own_count;
  const RestoredKeys restored_keys(exported);
  std::map<ActorId, SpecPtr> planned;  // By the ID in the export.
  std::set<ActorId> restored;
  for (const SpecPtr& one : exported) {
    const std::uint64_t index = one->actor.value - exported.front()->actor.value;
    const bool is_child = index >= own_count;
    ActorSpec child = *one;
    if (is_child) {
      child.owner = planned.at(one->owner)->actor;
      child.durability->key = restored_keys.key_of(*one, *planned.at(one->owner));
    }
    child.user = first.user;
    const std::uint64_t key = child.durability->key;
    auto spec = is_child
                    ? plan_child(core, std::move(child), service)
                    : std::make_shared<ActorSpec>(*core.actor({first.actor.value + index})->settled_spec());
    if (!spec) return spec.error();
    if (has_children) (*spec)->durability->key = key;
    planned[one->actor] = *spec;
    if (!restored.insert((*spec)->actor).second)
      return restore_conflict(fmt::format("has the ID {} of one of its children", to_string((*spec)->actor)));
    plan.specs.push_back(std::move(*spec));
  }
  std::ranges::set_difference(service, restored, std::back_inserter(plan.surplus));
  return plan;
}

// Its incarnations continue, because nodes and callers remember those that have ended.
ActorRecord& ControlStore::recreate_follower(const SpecPtr& spec, Actions& out) {
  std::uint32_t incarnation = 0;
  if (auto deleted = actors_.find(spec->actor); deleted != actors_.end()) {
    incarnation = deleted->second.incarnation;
    std::erase(dead_actors_, spec->actor);
    erase_dead_actor(spec->actor, out);
  }
  if (is_future(spawner_of(spec->actor))) {
    const int counter = static_cast<int>(Counter::process);
    next_[counter] = limits_[counter] = spawner_of(spec->actor).value + 1;
    persist(Table::counters, counter, out);
  }
  if (!spec->name.empty()) names_.emplace(spec->full_name(), spec->actor);
  ActorRecord& record = add_actor(spec, actors_.at(spec->owner).next_job(), out);
  record.incarnation = incarnation;
  return record;
}

}  // namespace troupe::gcs
