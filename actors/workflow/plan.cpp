#include "actors/workflow/plan.h"

#include <algorithm>
#include <array>

namespace troupe::workflow {
namespace {

constexpr std::array kStateNames = {"pending", "running", "succeeded", "failed", "closed", "skipped"};

std::string first_change(const Fingerprint& before, const Fingerprint& now) {
  for (const auto& [part, digest] : now) {
    auto earlier = before.find(part);
    if (earlier == before.end()) return part + " is new";
    if (earlier->second != digest) return part + " has changed";
  }
  for (const auto& entry : before) {
    if (!now.contains(entry.first)) return entry.first + " was removed";
  }
  return "";
}

}  // namespace

const char* name_of(StepState state) { return kStateNames.at(static_cast<std::size_t>(state)); }

StepState state_named(const std::string& name) {
  auto found = std::find(kStateNames.begin(), kStateNames.end(), name);
  return found == kStateNames.end() ? StepState::pending
                                    : static_cast<StepState>(found - kStateNames.begin());
}

Decision decide(const StepRecord* record, const Fingerprint& current, const std::string& missing_output) {
  if (record == nullptr) return {Action::start, "it has not run before"};
  if (std::string change = first_change(record->fingerprint, current); !change.empty())
    return {Action::start, change};
  if (!record->stale_reason.empty()) return {Action::start, record->stale_reason};
  if (record->state == StepState::failed) return {Action::retry, "it failed before"};
  if (record->state != StepState::succeeded) return {Action::retry, "it was interrupted"};
  if (!missing_output.empty()) return {Action::start, "the output " + missing_output + " is missing"};
  return {Action::keep, "it is up to date"};
}

}  // namespace troupe::workflow
