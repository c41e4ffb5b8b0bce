// Bounds the workers of a pool. A waiting function lends its CPUs, so the cluster would otherwise start a
// process for each pending function. Pure.
//
// Functions may wait for others that have not started, as at a barrier. The limit therefore rises slowly
// while no function finishes.
//
// Owner: WorkerPool. Thread: its lane.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace troupe::detail {

class WorkerLimit {
 public:
  // A slot is the room for one worker in the cluster's total resources.
  static constexpr std::size_t kWorkersPerSlot = 4;
  static constexpr std::size_t kMinSlots = 2;
  static constexpr std::size_t kMaxSlots = std::size_t{1} << 32;  // For workers that reserve nothing.
  static constexpr std::int64_t kStallNs = 1'000'000'000;
  static constexpr std::int64_t kRefreshNs = 1'000'000'000;

  // In all methods, `workers` includes those that are requested.
  std::size_t bound() const { return kWorkersPerSlot * slots_; }
  bool is_reached(std::size_t workers) const { return workers >= std::max(bound(), raised_); }
  bool is_stalled(std::int64_t now) const { return now - moved_at_ >= kStallNs; }

  // Returns whether the pool may request one more worker, which it then must do.
  bool admits(std::size_t workers, bool has_requests, std::int64_t now) {
    if (is_reached(workers)) {
      // A request that is still pending shows that the workers are computing.
      if (has_requests || !is_stalled(now)) return false;
      raised_ = workers + slots_ / 2;
    }
    moved_at_ = now;
    return true;
  }
  void finished(std::int64_t now) {
    moved_at_ = now;
    raised_ = 0;
  }

  // Returns whether the pool should ask the head for the slots, which it then must do.
  bool should_count_slots(std::size_t workers, std::int64_t now) {
    if (2 * workers <= bound() || now < count_at_) return false;
    count_at_ = now + kRefreshNs;
    return true;
  }
  void set_slots(std::size_t slots) { slots_ = std::clamp(slots, kMinSlots, kMaxSlots); }

 private:
  std::size_t slots_ = kMinSlots;
  std::size_t raised_ = 0;     // The limit during a stall, or 0.
  std::int64_t moved_at_ = 0;  // When a function last finished, or a worker was requested.
  std::int64_t count_at_ = 0;
};

}  // namespace troupe::detail
