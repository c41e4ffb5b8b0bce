// The tokenizer of a run, as transformers loads it.
//
// Thread: one at a time. Errors: InvalidArgument, and those of the Python bridge.
#pragma once

#include <map>

#include "actors/finetune/model/base_model.h"

namespace troupe::finetune {

class RunTokenizer {
 public:
  explicit RunTokenizer(const std::string& directory);

  std::int64_t size() const { return size_; }
  // The special tokens and the other added ones, by their ids.
  const std::map<std::int64_t, std::string>& added_tokens() const { return added_tokens_; }
  // `key` is the setting that names the token, for the error.
  std::int64_t id_of(const std::string& token, const char* key) const;
  std::vector<std::string> decode(const train::detail::TokenLists& lists) const;

 private:
  Json request_;
  std::int64_t size_ = 0;
  std::map<std::int64_t, std::string> added_tokens_;
};

// Returns the directory of the tokenizer to train with. That of an adapter, and one with added tokens, is
// saved in OUTPUT/base. An added token is special only if it is `eos` or occurs in the chat template.
std::string choose_tokenizer(const Config& config, const BaseModel& base, const std::string& eos);

}  // namespace troupe::finetune
