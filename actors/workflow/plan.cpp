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

// A new hard link or mode explains a new change time.
bool was_changed(const Stamp& before, const Stamp& after) {
  return before.writes != after.writes ||
         (before.changes != after.changes && before.attributes == after.attributes);
}

// Unless the job was observed to write a file, nothing shows who has changed it. A change during one job is
// attributed to the user, and a change during two jobs in a row to the step.
enum class Change : std::uint8_t { none, written, by_user, only_touched, by_step };

Change classify(const StepRecord& record, const Evidence& now, const std::string& path) {
  const InputState& input = now.inputs.at(path);
  auto stamp = record.stamps.find(path);
  bool is_new = stamp == record.stamps.end();
  bool has_changed = is_new || was_changed(stamp->second, input.stamp);
  bool may_be_written = !input.is_declared && input.producer.empty();
  if (may_be_written && record.written.contains(path)) return has_changed ? Change::written : Change::none;
  if (may_be_written && is_new && !input.is_match) return Change::written;
  auto digest = record.fingerprint.find(input_part(path));
  bool is_equal =
      digest != record.fingerprint.end() && digest->second == now.fingerprint.at(input_part(path));
  if (is_equal && !has_changed) return Change::none;
  if (!record.touched.contains(path))
    return is_equal || input.producer.empty() ? Change::by_user : Change::by_step;
  if (is_equal) return Change::only_touched;
  return may_be_written && (!input.is_program || input.is_written) ? Change::written : Change::by_step;
}

}  // namespace

std::string key_of(const Fingerprint& fingerprint) {
  std::string text;
  std::multiset<std::string> results;
  for (const auto& [part, digest] : fingerprint) {
    if (part.starts_with(kResultPart)) {
      results.insert(digest);
    } else {
      text.append(part).append(1, '\0').append(digest).append(1, '\0');
    }
  }
  for (const std::string& result : results) text.append(result).append(1, '\0');
  return digest_of_text(text);
}

std::string definition_key_of(const Fingerprint& fingerprint) {
  Fingerprint definition;
  std::ranges::copy_if(fingerprint, std::inserter(definition, definition.end()), [](const auto& entry) {
    return entry.first == "its command" || entry.first == "its item" ||
           entry.first.starts_with("the output ");
  });
  return key_of(definition);
}

const char* name_of(StepState state) { return kStateNames.at(static_cast<std::size_t>(state)); }

StepState state_named(const std::string& name) {
  auto found = std::find(kStateNames.begin(), kStateNames.end(), name);
  return found == kStateNames.end() ? StepState::pending
                                    : static_cast<StepState>(found - kStateNames.begin());
}

Decision decide(const StepRecord* record, const Fingerprint& current) {
  if (record == nullptr) return {Action::start, "it has not run before"};
  if (std::string change = first_change(record->fingerprint, current); !change.empty())
    return {Action::start, change};
  if (!record->stale_reason.empty()) return {Action::start, record->stale_reason};
  if (record->state == StepState::failed) return {Action::resume, "it failed before"};
  if (record->state != StepState::succeeded) return {Action::resume, "it was interrupted"};
  return {Action::keep, "it is up to date"};
}

bool review_inputs(StepRecord& record, const Evidence& now) {
  const StepRecord before = record;
  bool has_succeeded = record.state == StepState::succeeded;
  bool repeats = false;
  if (has_succeeded) record.touched.clear();
  for (const auto& [path, input] : now.inputs) {
    std::string part = input_part(path);
    Change change = classify(before, now, path);
    if (change == Change::written) {
      record.written.insert(path);
      record.fingerprint.erase(part);
    } else if (change == Change::none) {
      if (has_succeeded && record.written.erase(path) > 0)
        record.fingerprint[part] = now.fingerprint.at(part);
    } else if (has_succeeded) {
      record.touched.insert(path);
    }
    if (change != Change::by_user && change != Change::by_step) continue;
    record.stale_reason = part + " changed after the step was submitted";
    repeats |= change == Change::by_user;
    if (has_succeeded && change == Change::by_step && input.is_program && input.producer.empty()) {
      record.state = StepState::failed;
      record.message = part + " changed during two jobs in a row";
    }
  }
  for (const auto& entry : before.stamps) {
    if (!now.inputs.contains(entry.first) && !before.written.contains(entry.first))
      record.stale_reason = input_part(entry.first) + " was removed after the step was submitted";
  }
  return repeats && record.state == StepState::succeeded && now.missing_input.empty();
}

}  // namespace troupe::workflow
