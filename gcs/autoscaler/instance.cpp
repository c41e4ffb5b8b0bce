#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

const char* to_string(InstancePhase phase) {
  constexpr const char* kNames[] = {"wanted", "launched", "joined", "leaving", "ending", "gone"};
  return kNames[static_cast<int>(phase)];
}

std::optional<InstanceStep> step(InstancePhase phase, InstanceTrigger trigger) {
  using Phase = InstancePhase;
  using Trigger = InstanceTrigger;
  using Duty = InstanceDuty;
  struct Entry {
    Phase from;
    Trigger trigger;
    InstanceStep step;
  };
  static constexpr Entry kTable[] = {
      {Phase::wanted, Trigger::taken, {Phase::launched}},
      {Phase::wanted, Trigger::refused, {Phase::gone}},
      {Phase::wanted, Trigger::vanished, {Phase::wanted, Duty::launch}},  // The request was never sent.
      {Phase::wanted, Trigger::joined, {Phase::joined}},
      {Phase::wanted, Trigger::unneeded, {Phase::ending, Duty::end}},
      {Phase::launched, Trigger::vanished, {Phase::gone}},
      {Phase::launched, Trigger::joined, {Phase::joined}},
      {Phase::launched, Trigger::failed, {Phase::ending, Duty::end}},
      {Phase::launched, Trigger::unneeded, {Phase::ending, Duty::end}},
      {Phase::joined, Trigger::lost, {Phase::ending, Duty::end}},
      {Phase::joined, Trigger::unneeded, {Phase::leaving, Duty::close}},
      {Phase::leaving, Trigger::lost, {Phase::ending, Duty::end}},
      {Phase::leaving, Trigger::needed, {Phase::joined, Duty::reopen}},
      {Phase::leaving, Trigger::emptied, {Phase::ending, Duty::remove}},
      {Phase::ending, Trigger::vanished, {Phase::gone}},
  };
  for (const Entry& entry : kTable) {
    if (entry.from == phase && entry.trigger == trigger) return entry.step;
  }
  return std::nullopt;
}

}  // namespace troupe::gcs
