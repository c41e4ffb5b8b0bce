// What a tokenizer.json says, as far as byte-level BPE goes. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "troupe/tokeniser.h"

namespace troupe::data {

struct Merge {
  Token left = 0, right = 0, made = 0;
};

struct AddedToken {
  std::string text;
  Token token = 0;
  bool is_special = false;
};

struct TokenizerConfig {
  std::vector<std::string> tokens;        // the bytes of each; empty: no such token
  std::vector<Merge> merges;              // the first ones go first
  std::vector<AddedToken> added;          // beside those
  std::vector<std::string> normal_forms;  // that text is brought to
  std::vector<std::string> expressions;   // that cut it into words, each the pieces of the one before
  bool begins_with_space = false, takes_whole_words = false;
};

// InvalidArgument: it is damaged, or asks for what is not known here, which the message names.
TokenizerConfig read_config(const std::string& json);
// Of one with these merges, whose tokens are <|endoftext|>, the bytes and what the merges make.
std::string write_config(const std::vector<std::string>& tokens, const std::vector<Merge>& merges);

}  // namespace troupe::data
