#include "runtime/objects/losses.h"

#include <map>
#include <mutex>

#include "core/base/clock.h"

namespace troupe {
namespace {

constexpr std::int64_t kLossDecisionNs = 2'500'000'000;

struct RecentLosses {
  std::mutex mutex;
  std::map<NodeId, std::int64_t> decided_at;
};

RecentLosses& recent_losses() {
  static auto* losses = new RecentLosses;  // Lanes may outlive static objects.
  return *losses;
}

}  // namespace

void note_lost_node(NodeId node) {
  RecentLosses& losses = recent_losses();
  std::lock_guard lock(losses.mutex);
  std::int64_t now = steady_ns();
  std::erase_if(losses.decided_at, [&](const auto& entry) { return entry.second <= now; });
  losses.decided_at.emplace(node, now + kLossDecisionNs);
  has_lost_objects = true;
}

bool is_loss_undecided(NodeId node) {
  RecentLosses& losses = recent_losses();
  std::lock_guard lock(losses.mutex);
  auto found = losses.decided_at.find(node);
  return found != losses.decided_at.end() && steady_ns() < found->second;
}

}  // namespace troupe
