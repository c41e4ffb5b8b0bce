// Hashes of the prefixes of a prompt, by which a router recognizes text that a replica has cached.
//
// Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace troupe::serve {

class PromptPrefixes {
 public:
  struct Prefix {
    std::uint64_t hash = 0;
    std::size_t bytes = 0;
  };

  // Appends text that is the same in any prompt that shares the cache, such as a role. No prefix ends in it.
  void add_label(std::string_view text);
  // Appends one message. A prefix ends at its end, and at increasing distances inside it.
  void add_text(std::string_view text);
  const std::vector<Prefix>& all() const { return prefixes_; }  // The shortest comes first.

 private:
  Prefix whole_;
  std::vector<Prefix> prefixes_;
};

}  // namespace troupe::serve
