// The parts of a tokenizer.json that byte-level BPE needs. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "troupe/tokenizer.h"

namespace troupe::data {

struct Merge {
  Token left = 0, right = 0, made = 0;
};

struct AddedToken {
  std::string text;
  Token token = 0;
  bool is_special = false;
  bool is_normalized = false;  // It is looked for in the normalized text.
};

struct TokenizerConfig {
  std::vector<std::string> tokens;        // The bytes of each token; empty for an unused id.
  std::vector<Merge> merges;              // In the order of their priority.
  std::vector<AddedToken> added;          // In addition to `tokens`.
  std::vector<std::string> normal_forms;  // The Unicode normalizations to apply.
  std::vector<std::string> expressions;   // Each one splits the results of the previous one.
  bool begins_with_space = false, takes_whole_words = false;
};

// Throws InvalidArgument if the JSON is corrupt or uses an unsupported feature, which the message names.
TokenizerConfig read_config(const std::string& json);
// Returns a tokenizer.json whose tokens are <|endoftext|>, the bytes, and the results of these merges.
std::string write_config(const std::vector<std::string>& tokens, const std::vector<Merge>& merges);

}  // namespace troupe::data
