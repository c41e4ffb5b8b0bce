#include "gcs/control_store/actor_machine.h"

namespace troupe::gcs {
namespace {

struct Row {
  ActorPhase from;
  Trigger trigger;
  Step step;
};

// ALIVE is not written: the place command is, and a node that comes back reports what runs.
constexpr Row kTable[] = {
    {ActorPhase::pending, Trigger::placed, {ActorPhase::starting, kBegin | kPersist}},
    {ActorPhase::pending, Trigger::doomed, {ActorPhase::dead, kPersist | kAnnounce | kBury}},
    {ActorPhase::starting, Trigger::alive, {ActorPhase::alive, kAnnounce}},
    {ActorPhase::starting, Trigger::failed, {ActorPhase::restarting, kPersist | kAnnounce | kRequeue}},
    {ActorPhase::starting, Trigger::doomed, {ActorPhase::dead, kPersist | kAnnounce | kBury}},
    {ActorPhase::alive, Trigger::failed, {ActorPhase::restarting, kPersist | kAnnounce | kRequeue}},
    {ActorPhase::alive, Trigger::doomed, {ActorPhase::dead, kPersist | kAnnounce | kBury}},
    {ActorPhase::restarting, Trigger::placed, {ActorPhase::starting, kBegin | kPersist}},
    {ActorPhase::restarting, Trigger::doomed, {ActorPhase::dead, kPersist | kAnnounce | kBury}},
    {ActorPhase::dead, Trigger::resumed, {ActorPhase::restarting, kPersist | kAnnounce}},
};

}  // namespace

std::optional<Step> step(ActorPhase from, Trigger trigger) {
  for (const Row& row : kTable) {
    if (row.from == from && row.trigger == trigger) return row.step;
  }
  return std::nullopt;
}

}  // namespace troupe::gcs
