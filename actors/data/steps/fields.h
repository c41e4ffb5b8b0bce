// Finds the fields of a record, and implements the steps that work on named fields. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "troupe/data.h"
#include "troupe/detail/record_functions.h"

namespace troupe::data {

// Prefers a field whose name contains the dots to a nested field. Returns null if there is none.
const Record* find_field(const Record& record, std::string_view path);
std::string field_names(const Record& record);  // For messages.
// These throw MalformedRecord, which lists the fields that the record has.
const Record& field_of(const Record& record, std::string_view path);
const std::string& string_field_of(const Record& record, std::string_view path);
// Missing fields become null, and are counted in the report.
Record select_fields(const Record& record, const Record& paths, StepReport& report);

// For the kinds from `select` to `normalize`. The report must outlive the function.
detail::RecordFunction bind_field_step(const detail::RecordStep& step, StepReport& report);

}  // namespace troupe::data
