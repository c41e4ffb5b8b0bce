// The tokenize step, in a worker. Any thread.
#pragma once

#include <string>
#include <vector>

#include "actors/data/steps/record_work.h"

namespace troupe::data {

// Writes the tokens, the loss mask and the kept fields to the block, and removes the dropped records from
// `items`. `settings` is from resolve_tokenizer(). If `native` is set, it encodes plain text without Python.
void tokenize_records(const Record& settings, const ObjectRef<std::string>& native, NumberedRecords& items,
                      StepResult result);

}  // namespace troupe::data
