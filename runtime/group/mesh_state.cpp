#include "runtime/group/mesh_state.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"

namespace troupe {

void MeshState::hurry(std::int64_t idle_ns) {
  idle_ns_.store(idle_ns, std::memory_order_release);
  idle_until_.store(idle_ns == 0 ? INT64_MAX : steady_ns() + idle_ns, std::memory_order_release);
}

std::optional<MeshFailure> MeshState::failure() const {
  std::lock_guard lock(mutex_);
  return failure_;
}

bool MeshState::fail(MeshFailure failure) {
  std::lock_guard lock(mutex_);
  if (failure_) return false;
  failure_ = std::move(failure);
  failed_.store(true, std::memory_order_release);
  return true;
}

std::string list_ranks(const std::vector<int>& ranks) {
  std::string text = ranks.size() == 1 ? "rank " : "ranks ";
  std::size_t shown = std::min<std::size_t>(ranks.size(), 8);
  for (std::size_t i = 0; i < shown; ++i) text += (i == 0 ? "" : ", ") + std::to_string(ranks[i]);
  return shown < ranks.size() ? text + " and " + std::to_string(ranks.size() - shown) + " more" : text;
}

MeshFailure connections_lost(int rank, const std::string& what, std::vector<int> ranks) {
  return {
      Error(ErrorKind::unavailable,
            fmt::format(
                "rank {} lost its connection to {}: the peer exited, or left the group after an error ({})",
                rank, list_ranks(ranks), what)),
      std::move(ranks), true};
}

MeshFailure too_late(int rank, std::vector<int> waited_for) {
  std::sort(waited_for.begin(), waited_for.end());
  waited_for.erase(std::unique(waited_for.begin(), waited_for.end()), waited_for.end());
  std::string text = "an operation timed out";
  if (!waited_for.empty())
    text += " while rank " + std::to_string(rank) + " waited for " + list_ranks(waited_for);
  return {Error(ErrorKind::deadline_exceeded, text), std::move(waited_for), false};
}

}  // namespace troupe
