// The broadcasts that a new actor of a pool must repeat before it serves calls.
//
// A broadcast that has failed on every actor is forgotten. The last broadcast of each method is always kept,
// and earlier ones are kept within the limits below, unless their arguments refer to objects or GPU memory.
//
// A WorkerPool owns it. It requires the lock of the pool's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>

#include "troupe/detail/recorded_broadcast.h"

namespace troupe::detail {

class BroadcastLog {
 public:
  static constexpr std::size_t kMaxEarlierCalls = 1024, kMaxEarlierBytes = 16 << 20;

  void add(RecordedBroadcast broadcast) { calls_.push_back(std::move(broadcast)); }
  // Checks the results that have arrived, and drops the broadcasts that are not kept.
  void update();

  const std::list<RecordedBroadcast>& calls() const { return calls_; }
  // For each method, the number of broadcasts that were dropped although a new actor may need them.
  const std::map<std::uint16_t, std::uint64_t>& dropped() const { return dropped_; }

 private:
  bool check_results();
  void drop_earlier_calls();

  std::list<RecordedBroadcast> calls_;
  std::map<std::uint16_t, std::uint64_t> dropped_;
};

}  // namespace troupe::detail
