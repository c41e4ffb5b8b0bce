#include <nlohmann/json.hpp>

#include "actors/data/tokens/alphabet.h"
#include "actors/data/tokens/tokenizer_config.h"

namespace troupe::data {

std::string write_config(const std::vector<std::string>& tokens, const std::vector<Merge>& merges) {
  using nlohmann::ordered_json;
  ordered_json vocabulary = ordered_json::object(), pairs = ordered_json::array();
  vocabulary[tokens[0]] = 0;
  for (Token i = 1; i < tokens.size(); ++i) vocabulary[written(tokens[i])] = i;
  for (const Merge& merge : merges) {
    std::string left = written(tokens[merge.left]), right = written(tokens[merge.right]);
    pairs.push_back((left += ' ') += right);
  }
  ordered_json bytes = {
      {"type", "ByteLevel"}, {"add_prefix_space", false}, {"trim_offsets", true}, {"use_regex", true}};
  ordered_json end = {{"id", 0},         {"content", tokens[0]}, {"single_word", false}, {"lstrip", false},
                      {"rstrip", false}, {"normalized", false},  {"special", true}};
  ordered_json model = {{"type", "BPE"},
                        {"dropout", nullptr},
                        {"unk_token", nullptr},
                        {"continuing_subword_prefix", nullptr},
                        {"end_of_word_suffix", nullptr},
                        {"fuse_unk", false},
                        {"byte_fallback", false},
                        {"vocab", std::move(vocabulary)},
                        {"merges", std::move(pairs)}};
  ordered_json root = {{"version", "1.0"},          {"truncation", nullptr},
                       {"padding", nullptr},        {"added_tokens", ordered_json::array({std::move(end)})},
                       {"normalizer", nullptr},     {"pre_tokenizer", bytes},
                       {"post_processor", nullptr}, {"decoder", bytes},
                       {"model", std::move(model)}};
  return root.dump(1);
}

}  // namespace troupe::data
