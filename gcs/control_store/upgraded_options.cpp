// Decides which options an actor takes in an upgrade. Its name and its owner never change.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

GangId binding_gang(const ActorSpec& spec) { return spec.seat.elsewhere ? GangId() : spec.seat.gang; }

}  // namespace

std::string ControlStore::why_keys_differ(const ActorSpec& kept, const ActorSpec& asked) {
  if (kept.partitioning.count == asked.partitioning.count) return "";
  auto describe = [](const ActorSpec& spec) {
    return spec.partitioning.count == 0 ? "no keys" : fmt::format("by_key({})", spec.partitioning.count);
  };
  return fmt::format("it has {}, which cannot change, and this program asks for {}", describe(kept),
                     describe(asked));
}

// Returns null if nothing changes.
Result<SpecPtr> ControlStore::upgraded_spec(const ActorRecord& record, const ActorSpec& asked,
                                            bool replaces_arguments) const {
  const ActorSpec& from =
      record.upgrade && record.upgrade->to_spec ? *record.upgrade->to_spec : *record.settled_spec();
  if (Cause invalid = check_spec(asked)) return *invalid;
  auto to = std::make_shared<ActorSpec>(from);
  if (replaces_arguments) to->args = asked.args;
  if (asked.resources != from.resources) to->queue = asked.queue;
  to->resources = asked.resources;
  to->node = asked.node;
  to->max_restarts = asked.max_restarts;
  to->restart_window = asked.restart_window;
  to->isolation = asked.isolation;
  to->pinned = asked.pinned;
  to->environment = asked.environment;
  to->partitioning = asked.partitioning;
  to->durability = asked.durability;
  if (to->durability && from.durability) {
    to->durability->key = from.durability->key;
    if (asked.durability->is_place_default) to->durability->continue_in(*from.durability);
  }
  std::string problem;
  if (asked.class_name != from.class_name)
    problem = fmt::format("this program asks for the class {}", asked.class_name);
  else if (binding_gang(asked) != binding_gang(from))
    problem = "an upgrade cannot move an actor into or out of a placement group";
  else if (*to == from)
    return SpecPtr();
  else
    problem = why_options_cannot_apply(record, from, *to);
  if (!problem.empty()) return Error(ErrorKind::invalid_argument, std::move(problem));
  return SpecPtr(std::move(to));
}

std::string ControlStore::why_options_cannot_apply(const ActorRecord& record, const ActorSpec& from,
                                                   const ActorSpec& to) const {
  if (from.durability && !to.durability) {
    return "it is durable, and this program does not ask for durable(); ask for it, or use find() instead of "
           "get_or_create() to keep the actor's options";
  }
  if (std::string problem = why_keys_differ(from, to); !problem.empty()) return problem;
  for (std::uint16_t i = 0; i < std::max<std::uint16_t>(from.partitions(), 1); ++i) {
    const ActorRecord* one = i == 0 ? &record : actor({from.actor.value + i});
    if (one == nullptr || !one->served || one->home.empty() || to.node.empty() || to.node == one->home)
      continue;
    return fmt::format(
        "its journal is on node {}, and this program asks for node {}; first move the journal to "
        "the store or to a shared directory, or drain its node",
        one->home, to.node);
  }
  if (binding_gang(to)) {
    bool fits = placement_.bundles().could_hold(to.seat, to.resources);
    return fits && to.node.empty() && !to.has_journal_on_node()
               ? ""
               : "its new options do not fit its placement group";
  }
  // The old build must not be stopped for a trial that no node can hold.
  const std::string& required = record.served && !record.home.empty() ? record.home : to.node;
  NodeFilter filter = filter_of_queue(queue_of(to));
  auto could_hold = [&](const auto& entry) {
    const NodeSlots* slots = placement_.node(entry.first);
    bool is_allowed = required.empty() || entry.second.info.name == required;
    return slots != nullptr && is_allowed && accepts_work(entry.second) && slots->could_hold(to.resources) &&
           filter.admits(slots->total());
  };
  auto may_come = [&](const NodeType& type) {
    return required.empty() && type.max > 0 && type.resources.covers(to.resources) &&
           filter.admits(type.resources);
  };
  if (std::ranges::any_of(nodes_, could_hold) || std::ranges::any_of(options_.types, may_come)) return "";
  return fmt::format(
      "{} its new options{}{}",
      required.empty() ? "no node can hold it with" : "node " + required + " cannot take it with",
      to.resources.empty() ? "" : ": ", to.resources.empty() ? "" : to.resources.describe());
}

}  // namespace troupe::gcs
