#include "actors/serve/openai/prompt_prefixes.h"

#include <algorithm>
#include <functional>

namespace troupe::serve {

void PromptPrefixes::add_label(std::string_view text) {
  constexpr std::uint64_t kOddMultiplier = 0x9e3779b97f4a7c15;
  whole_.hash = (whole_.hash ^ (whole_.hash >> 32) ^ std::hash<std::string_view>()(text)) * kOddMultiplier;
}

void PromptPrefixes::add_text(std::string_view text) {
  constexpr std::size_t kMinBlockBytes = 64;
  constexpr std::size_t kBlocksPerPrefix = 16;  // A shared prefix is recognized up to its last sixteenth.
  constexpr std::size_t kMaxPrefixes = 512;
  while (!text.empty() && prefixes_.size() < kMaxPrefixes) {
    std::string_view block = text.substr(0, std::max(kMinBlockBytes, whole_.bytes / kBlocksPerPrefix));
    text.remove_prefix(block.size());
    add_label(block);
    whole_.bytes += block.size();
    prefixes_.push_back(whole_);
  }
}

}  // namespace troupe::serve
