// Reads the keys that pipeline files and training files share: how records are read, changed and tokenized.
//
// Any thread. Errors: InvalidArgument, which names the line.
#pragma once

#include <algorithm>
#include <array>
#include <string>

#include "actors/support/settings/section.h"
#include "troupe/records.h"

namespace troupe::data {

inline constexpr std::array kTokenizeKeys = {
    "packing", "overflow",   "text", "messages", "prompt", "completion", "template_arguments",
    "loss",    "append_eos", "eos",  "date"};

struct TokenizeSettings {
  TokenizeOptions options = {};
  std::string eos = {}, date = {};
  bool is_last_turn_only = false;

  TokenizedRecords apply(const Records& records) const {
    return records.tokenize(options).eos(eos).date(date).last_turn_only(is_last_turn_only);
  }
};

// Reads kTokenizeKeys. The caller sets the tokenizer, the length and the chat template.
TokenizeSettings read_tokenize_keys(const settings::Section& section);

// Returns `options` with the keys of the mapping `read`.
ReadOptions read_input_keys(const settings::Section& read, ReadOptions options);
// Applies the list under the key `steps`. With `keeps_all`, it leaves out those that select or order records.
Records apply_steps(Records records, const settings::Section& section, bool keeps_all = false);
Record mapping_of(const settings::Section& section, const char* key);
std::uint64_t seed_of(const settings::Section& section);

template <class Value>
Value choice_of(const settings::Section& section, const char* key, std::initializer_list<const char*> names,
                std::initializer_list<Value> values) {
  return values.begin()[std::ranges::find(names, section.choice(key, names)) - names.begin()];
}

}  // namespace troupe::data
