// The life of each instance, from look to look, and what people are told of it.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/backoff.h"
#include "gcs/autoscaler/autoscaler.h"

namespace troupe::gcs {
namespace {

constexpr Time kAgain = 5'000;   // until an order that shows no effect is repeated
constexpr Time kSettle = 1'000;  // after it was closed, until who sleeps there is moved: others close too

std::string seconds(Time time) { return std::to_string((std::max<Time>(0, time) + 999) / 1000) + " s"; }

}  // namespace

// Many that fail together are one failure.
void Autoscaler::blame(const Known& one, const std::string& why, Time now) {
  Pause& pause = pauses_[one.record.type];
  pause.why = why;
  if (now < pause.until) return;
  pause.until = now + Backoff(rules_.first_pause, rules_.max_pause).delay_after(++pause.failures);
}

void Autoscaler::follow_one_that_comes(Known& one, Time now, Orders& out) {
  const NodeType* type = this->type(one.record.type);
  Time timeout = type == nullptr ? 0 : type->join;
  // Another type may serve. Should the engine have it after all, it is ended as one without a record.
  bool is_unsure = one.record.phase == InstancePhase::wanted && !one.is_asked_for && !one.machine;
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
  blame(one, why, now);
  advance(one, one.machine ? InstanceTrigger::failed : InstanceTrigger::vanished, now, out, why);
}

void Autoscaler::follow_one_that_leaves(Known& one, const SeenNode& node, Time now, Orders& out) {
  if (node.is_empty && !node.is_open && node.held == 0) {
    advance(one, InstanceTrigger::emptied, now, out);
  } else if (now - one.told > (node.is_open ? kAgain : kSettle) &&
             (node.is_open || (!node.works && !node.is_empty))) {
    // A head that was started again has opened it; or all that is left there sleeps.
    one.told = now;
    out.close.push_back({one.record.name, !node.works});
  }
}

void Autoscaler::follow(Known& one, const SeenNode* node, Time now, Orders& out) {
  switch (one.record.phase) {
    case InstancePhase::wanted:
    case InstancePhase::launched:
      if (node != nullptr)
        advance(one, InstanceTrigger::joined, now, out);
      else if (ends_ && !one.is_asked_for)
        advance(one, InstanceTrigger::unneeded, now, out);
      else
        follow_one_that_comes(one, now, out);
      break;
    case InstancePhase::joined:
    case InstancePhase::leaving: {
      bool is_young = now - one.record.since < rules_.young && one.record.phase == InstancePhase::joined;
      if (node == nullptr) {
        std::string why = "its node was lost" + std::string(is_young ? " soon after joining" : "");
        if (is_young && !ends_) blame(one, why, now);
        advance(one, InstanceTrigger::lost, now, out, ends_ ? "the cluster was shut down" : why);
      } else if (one.record.phase == InstancePhase::leaving) {
        follow_one_that_leaves(one, *node, now, out);
      } else {
        if (!is_young) pauses_.erase(one.record.type);
        one.is_drained = !node->is_open;
        if (!one.is_drained || node->works) break;
        if (is_young && !node->fault.empty()) blame(one, node->fault, now);
        advance(one, InstanceTrigger::unneeded, now, out,
                node->fault.empty() ? "it was drained" : node->fault);
      }
      break;
    }
    case InstancePhase::ending:
      if (one.is_listed && (!one.machine || one.machine->state == Machine::State::ended)) {
        if (one.machine) out.end.push_back({one.record.engine, one.record.name});  // to be forgotten there
        advance(one, InstanceTrigger::vanished, now, out);
      } else if (now - one.told > kAgain) {
        one.told = now;
        out.end.push_back({one.record.engine, one.record.name});
      }
      break;
    case InstancePhase::gone:
      break;
  }
}

std::string Autoscaler::describe(const Instance& record) const {
  const Known& one = known_.at(record.number);
  bool comes = record.phase == InstancePhase::wanted || record.phase == InstancePhase::launched;
  if (!comes || !one.machine || one.machine->note.empty()) return record.why;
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
  return all;
}

}  // namespace troupe::gcs
