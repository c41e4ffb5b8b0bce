#include "runtime/group/completion_check.h"

#include "core/base/clock.h"

namespace troupe {

// A dissemination barrier: after the last round, each rank has heard from all ranks, directly or indirectly.
bool CompletionCheck::confirm_with_all(const MayWait& may_wait) {
  for (int distance = 1; distance < size_; distance *= 2) {
    if (!exchange((rank_ + distance) % size_, (rank_ + size_ - distance) % size_, may_wait)) return false;
  }
  return true;
}

bool CompletionCheck::exchange(int to, int from, const MayWait& may_wait) {
  constexpr std::uint64_t kTag = 0;
  constexpr std::int64_t kSliceNs = 5'000'000;
  transfers_ = {};
  mesh_->send(to, kTag, &sent_, 1, transfers_);
  mesh_->recv(from, kTag, &received_, 1, transfers_);
  while (transfers_.under_way != 0) {
    if (!mesh_->advance(steady_ns() + kSliceNs) || (transfers_.under_way != 0 && !may_wait())) return false;
  }
  return true;
}

}  // namespace troupe
