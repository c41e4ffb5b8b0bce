// Applies one built-in step or C++ function to parsed records. This runs in a worker, on any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/data/steps/block.h"

namespace troupe::data {

inline constexpr const char* kMalformedNote = "malformed";

struct NumberedRecord {
  Record record;
  Origin origin;
  std::size_t row = 0;  // In the set from which it was read.
};
using NumberedRecords = std::vector<NumberedRecord>;

// The entry of the current step in the result of a task.
struct StepResult {
  StepReport& report() const { return block.steps[index]; }
  void reject(Origin origin, std::string problem, std::string text) const;  // Reports a malformed record.
  void reject(const NumberedRecord& item, std::string problem) const;

  Block& block;
  std::size_t index;
};

inline bool calls_a_function(const detail::RecordStep& step) {
  return step.kind == detail::RecordStepKind::function || step.kind == detail::RecordStepKind::python;
}

// These steps do not look at the fields of the records.
inline bool runs_in_driver(const detail::RecordStep& step) {
  using enum detail::RecordStepKind;
  return step.kind == take || step.kind == sample || step.kind == shuffle || step.kind == repartition;
}

// For these steps, a worker only computes digests or samples, and the driver continues.
inline bool needs_keys_in_driver(const detail::RecordStep& step) {
  using enum detail::RecordStepKind;
  return step.kind == deduplicate || step.kind == split || step.kind == sort;
}

// Returns the fields that a step and its successors use. Nothing means that they can use every field.
std::optional<UsedFields> fields_used_from(const detail::RecordStep& step, std::optional<UsedFields> later);

// Returns the message of the exception that a user's code throws, if any.
std::optional<std::string> failure_of_call(const std::function<void()>& call);

NumberedRecords parse_records(std::string_view text, const Layout& layout, Origin first, StepResult result);
NumberedRecords read_records_of(const RowSet& rows, const std::optional<UsedFields>& fields,
                                bool is_for_templates);
// Removes the records that cannot be written, and numbers the others as the rows of the result.
RowSet write_lines(NumberedRecords& items, bool is_plain, StepResult result);

// For the steps that need neither Python nor a whole batch. Throws if the step cannot run at all.
NumberedRecords apply_to_records(const Plan& plan, const PlannedStep& planned, NumberedRecords items,
                                 StepResult result);

// Returns the rule of a deduplicate step, for the deduplicator.
detail::Step deduplication_rule(const Record& settings);

}  // namespace troupe::data
