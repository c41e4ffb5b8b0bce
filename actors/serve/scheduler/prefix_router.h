// Chooses the replica for a request by its load and by the prompts that it has seen. A request goes to the
// replica that has the longest prefix of its prompt, unless that replica is overloaded.
//
// Pure. Owner: a Dispatcher. Thread: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <unordered_set>
#include <vector>

#include "actors/serve/openai/prompt_prefixes.h"

namespace troupe::serve {

class PrefixRouter {
 public:
  using ReplicaId = std::uint64_t;

  // `candidates` must not be empty.
  ReplicaId choose(const PromptPrefixes& prompt, std::span<const ReplicaId> candidates);
  // `prompt` must stay at its address until the matching call of finish().
  void start(ReplicaId replica, const PromptPrefixes& prompt);
  void finish(ReplicaId replica, const PromptPrefixes& prompt);
  std::size_t load(ReplicaId replica) const;  // The number of requests in progress.
  void forget(ReplicaId replica) { replicas_.erase(replica); }

 private:
  struct Cache {
    // When the recent hashes are too many, they replace the older ones.
    std::unordered_set<std::uint64_t> recent;
    std::unordered_set<std::uint64_t> older;
    std::unordered_set<const PromptPrefixes*> running;
    std::uint64_t last_start = 0;

    std::size_t depth_of(const PromptPrefixes& prompt) const;  // The number of prefixes that it has.
    std::size_t count_sharing(const PromptPrefixes& prompt, std::size_t depth) const;
  };

  std::map<ReplicaId, Cache> replicas_;
  std::uint64_t starts_ = 0;
};

}  // namespace troupe::serve
