#include "actors/serve/scheduler/prefix_router.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxRecentPrefixes = 32'768;
// A match of less than this share of the prompt saves too little to be worth any imbalance.
constexpr double kMinUsefulMatch = 0.1;
// The surplus of requests over the least loaded replica at which a cached prefix is given up.
constexpr std::size_t kMinSurplus = 8;
// The same, counting only requests with that prefix. A popular prefix is thus copied to other replicas early.
constexpr std::size_t kMinSharedSurplus = 4;

}  // namespace

std::size_t PrefixRouter::Cache::depth_of(const PromptPrefixes& prompt) const {
  auto is_missing = [&](const PromptPrefixes::Prefix& prefix) {
    return !recent.contains(prefix.hash) && !older.contains(prefix.hash);
  };
  return static_cast<std::size_t>(std::ranges::find_if(prompt.all(), is_missing) - prompt.all().begin());
}

std::size_t PrefixRouter::Cache::count_sharing(const PromptPrefixes& prompt, std::size_t depth) const {
  return static_cast<std::size_t>(std::ranges::count_if(running, [&](const PromptPrefixes* other) {
    return other->all().size() >= depth && other->all()[depth - 1].hash == prompt.all()[depth - 1].hash;
  }));
}

PrefixRouter::ReplicaId PrefixRouter::choose(const PromptPrefixes& prompt,
                                             std::span<const ReplicaId> candidates) {
  if (candidates.size() == 1) return candidates.front();
  std::size_t min_load = SIZE_MAX;
  for (ReplicaId id : candidates) min_load = std::min(min_load, load(id));
  // The lowest rank wins. Among equals, the replica that has waited longest for a request comes first.
  auto rank = [&](ReplicaId id) {
    const Cache& cache = replicas_[id];
    std::size_t depth = cache.depth_of(prompt);
    std::size_t bytes = depth == 0 ? 0 : prompt.all()[depth - 1].bytes;
    bool is_useful = depth > 0 && static_cast<double>(bytes) >=
                                      kMinUsefulMatch * static_cast<double>(prompt.all().back().bytes);
    bool is_overloaded = cache.running.size() >= min_load + std::max(kMinSurplus, min_load / 2);
    std::size_t max_sharing = min_load + std::max(kMinSharedSurplus, min_load / 4);
    if (is_useful && cache.running.size() >= max_sharing)
      is_overloaded = is_overloaded || cache.count_sharing(prompt, depth) >= max_sharing;
    return std::tuple(SIZE_MAX - (is_useful && !is_overloaded ? bytes : 0), cache.running.size(),
                      cache.last_start, id);
  };
  auto best = rank(candidates.front());
  for (ReplicaId id : candidates.subspan(1)) best = std::min(best, rank(id));
  return std::get<3>(best);
}

void PrefixRouter::start(ReplicaId replica, const PromptPrefixes& prompt) {
  Cache& cache = replicas_[replica];
  cache.running.insert(&prompt);
  cache.last_start = ++starts_;
  if (cache.recent.size() > kMaxRecentPrefixes) cache.older = std::exchange(cache.recent, {});
  for (const PromptPrefixes::Prefix& prefix : prompt.all()) cache.recent.insert(prefix.hash);
}

void PrefixRouter::finish(ReplicaId replica, const PromptPrefixes& prompt) {
  if (auto found = replicas_.find(replica); found != replicas_.end()) found->second.running.erase(&prompt);
}

std::size_t PrefixRouter::load(ReplicaId replica) const {
  auto found = replicas_.find(replica);
  return found == replicas_.end() ? 0 : found->second.running.size();
}

}  // namespace troupe::serve
