// Loads the tokenizer of a tokenize step in the driver, and derives the settings for the workers. Any thread.
// Errors: InvalidArgument and NotFound.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/records.h"

namespace troupe::data {

// In the metadata of a dataset. Without it, the turns of conversations were found without being checked.
// With version 2, an answer that the chat template rewrites in later turns was trained in that form.
inline constexpr int kMaskVersion = 3;

struct ResolvedTokenizer {
  detail::RecordStep step;
  std::string
      native_json;  // A tokenizer.json for plain text, or empty if only transformers gives the right ids.
  std::uint32_t vocab_size = 0;
  Token padding = 0;
  Record description;  // For the metadata of the dataset.
};

// The options that TokenizedRecords has besides TokenizeOptions.
struct MoreTokenizeOptions {
  std::string eos, date;  // Each may be empty.
  bool is_last_turn_only = false;
};

ResolvedTokenizer resolve_tokenizer(const TokenizeOptions& options, const MoreTokenizeOptions& more);

// Decodes each list of ids with the tokenizer that has this description.
std::vector<std::string> decode_with(const Record& description, const std::vector<std::vector<Token>>& ids);

}  // namespace troupe::data
