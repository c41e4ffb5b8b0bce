// Advances the state of each instance at every poll, and describes it for users.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/backoff.h"
#include "gcs/autoscaler/autoscaler.h"

namespace troupe::gcs {
namespace {

constexpr Time kOrderRetryInterval = 5'000;  // An order without effect is repeated after this time.
constexpr Time kSettle = 1'000;  // Sleeping actors move this long after closing, as more nodes may close.

std::string seconds(Time time) { return std::to_string((std::max<Time>(0, time) + 999) / 1000) + " s"; }

}  // namespace

// Failures during one backoff period count as one.
void Autoscaler::back_off(const Known& one, const std::string& why, Time now) {
  Pause& pause = pauses_[one.record.type];
  pause.why = why;
  if (now < pause.until) return;
  pause.until = now + Backoff(rules_.first_pause, rules_.max_pause).delay_after(++pause.failures);
}

// It covers every way of not arriving: a queued machine, a slow request, and a provider that does not
// respond.
bool Autoscaler::is_overdue(const Known& one, Time now) const {
  const NodeType* type = this->type(one.record.type);
  return type != nullptr && one.record.phase <= InstancePhase::launched &&
         now - std::max({one.record.since, one.started, began_}) >= type->join;
}

bool Autoscaler::is_late(const std::string& type, Time now) const {
  auto until = late_until_.find(type);
  return until != late_until_.end() && now < until->second;
}

void Autoscaler::follow_starting(Known& one, Time now, Orders& out) {
  if (is_overdue(one, now)) {  // Each type gets its turn before this one is tried again.
    Time& until = late_until_[one.record.type] = now;
    for (const NodeType& other : types_) until += other.join;
  }
  const NodeType* type = this->type(one.record.type);
  Time timeout = type == nullptr ? 0 : type->join;
  // Giving up lets another type be tried. If the launch did succeed, the machine is terminated as unknown.
  bool is_unsure = one.record.phase == InstancePhase::wanted && !one.is_launching && !one.machine;
  if (is_unsure && now - std::max(one.record.since, began_) >= timeout)
    return refused(one.record.number,
                   fmt::format("its provider did not accept the launch request within {}", seconds(timeout)),
                   now, out);
  if (!one.is_listed) return;
  if (one.record.phase == InstancePhase::wanted) {
    advance(one, one.machine ? InstanceTrigger::taken : InstanceTrigger::vanished, now, out);
    return;
  }
  std::string why;
  if (!one.machine) {
    why = "it exited before joining the cluster";
  } else if (one.machine->state == Machine::State::ended) {
    why = one.machine->note;
  } else if (one.machine->state == Machine::State::running) {
    if (one.started == 0) one.started = now;
    if (now - one.started > timeout)
      why = fmt::format("it did not join the cluster within {}{}", seconds(timeout),
                        one.machine->note.empty() ? "" : ": " + one.machine->note);
  }
  if (why.empty()) return;
  back_off(one, why, now);
  advance(one, one.machine ? InstanceTrigger::failed : InstanceTrigger::vanished, now, out, why);
}

void Autoscaler::follow_leaving(Known& one, const SeenNode& node, Time now, Orders& out) {
  if (node.is_empty && !node.is_open && node.held == 0) {
    advance(one, InstanceTrigger::emptied, now, out);
  } else if (now - one.ordered_at > (node.is_open ? kOrderRetryInterval : kSettle) &&
             (node.is_open || (!node.works && !node.is_empty))) {
    // Either a restarted head has reopened the node, or only sleeping actors remain.
    one.ordered_at = now;
    out.close.push_back({one.record.name, !node.works});
  }
}

void Autoscaler::follow(Known& one, const SeenNode* node, Time now, Orders& out) {
  switch (one.record.phase) {
    case InstancePhase::wanted:
    case InstancePhase::launched:
      if (node != nullptr)
        advance(one, InstanceTrigger::joined, now, out);
      else if (ends_ && !one.is_launching)
        advance(one, InstanceTrigger::unneeded, now, out);
      else
        follow_starting(one, now, out);
      break;
    case InstancePhase::joined:
    case InstancePhase::leaving: {
      bool is_young = now - one.record.since < rules_.young && one.record.phase == InstancePhase::joined;
      if (node == nullptr) {
        std::string why = "its node was lost" + std::string(is_young ? " soon after joining" : "");
        if (is_young && !ends_) back_off(one, why, now);
        advance(one, InstanceTrigger::lost, now, out, ends_ ? "the cluster was shut down" : why);
      } else if (one.record.phase == InstancePhase::leaving) {
        follow_leaving(one, *node, now, out);
      } else {
        if (!is_young) pauses_.erase(one.record.type);
        one.is_drained = !node->is_open;
        if (!one.is_drained || node->works) break;
        if (is_young && !node->fault.empty()) back_off(one, node->fault, now);
        advance(one, InstanceTrigger::unneeded, now, out,
                node->fault.empty() ? "it was drained" : node->fault);
      }
      break;
    }
    case InstancePhase::ending:
      if (one.is_listed && (!one.machine || one.machine->state == Machine::State::ended)) {
        if (one.machine) out.end.push_back({one.record.engine, one.record.name});  // The provider forgets it.
        advance(one, InstanceTrigger::vanished, now, out);
      } else if (now - one.ordered_at > kOrderRetryInterval) {
        one.ordered_at = now;
        out.end.push_back({one.record.engine, one.record.name});
      }
      break;
    case InstancePhase::gone:
      break;
  }
}

std::string Autoscaler::describe(const Instance& record) const {
  const Known& one = known_.at(record.number);
  bool is_starting = record.phase == InstancePhase::wanted || record.phase == InstancePhase::launched;
  if (!is_starting || !one.machine || one.machine->note.empty()) return record.why;
  return record.why + "; " + one.machine->note;
}

std::vector<std::string> Autoscaler::notes(Time now) const {
  std::vector<std::string> all = unserved_;
  for (const auto& [type, pause] : pauses_) {
    std::string note = "cannot launch nodes of type ";
    note.append(type).append(": ").append(pause.why);
    if (pause.until > now) note.append("; retrying in ").append(seconds(pause.until - now));
    all.push_back(std::move(note));
  }
  for (const NodeType& type : types_) {
    if (types_.size() > 1 && is_late(type.name, now))
      all.push_back(fmt::format("a node of type {} did not start within {}, so other types are preferred",
                                type.name, seconds(type.join)));
  }
  return all;
}

}  // namespace troupe::gcs
