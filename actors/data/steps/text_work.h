// Applies all steps of a pipeline of texts to one piece, on any thread. The result of a step depends only on
// its text, so duplicates can be dropped after all steps, when the blocks are collected.
#pragma once

#include <string>
#include <string_view>

#include "actors/data/steps/block.h"

namespace troupe::data {

// Returns the parsed tokenizer. The last one is cached.
Tokenizer tokenizer_of(const ObjectRef<std::string>& json);

// The origins in the result have only a line. Throws the errors of the tokenizer.
Block process_texts(const Plan& plan, std::string_view text, const Layout& layout);

}  // namespace troupe::data
