// The built-in steps on rows in columns, which keep the types of the columns. pyarrow's kernels do the work
// (table_steps.py). Any thread. Errors: those of RowSet.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "actors/data/steps/record_work.h"

namespace troupe::data {

// Applies a step without parsing the records. Returns nothing if it has to be applied to parsed records.
std::optional<RowSet> apply_to_columns(const detail::RecordStep& step, const RowSet& rows);

// Returns the rows after a step has changed the records that were read from them with these fields.
RowSet merge_records(const detail::RecordStep& step, const RowSet& rows,
                     const std::optional<UsedFields>& fields, const NumberedRecords& items,
                     StepResult result);

RowSet add_columns(const RowSet& rows, const ArrowBatch& columns);

// Returns the indices of the rows in the order of a stable sort with these settings.
std::vector<std::size_t> sorted_order(const RowSet& rows, const Record& settings);
// Returns one block that has at least the fields of the sort.
RowSet sort_keys_of(const RowSet& rows, const Record& settings);

}  // namespace troupe::data
