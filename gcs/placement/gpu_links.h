// Chooses the best-connected GPUs of a node. It is pure, and any thread may use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

class GpuLinks {
 public:
  static constexpr std::size_t kMaxGpus = 32;

  GpuLinks() = default;
  // `distances` is a row-major matrix over the node's GPU slots, in which a faster link has a lower value. A
  // matrix of another size, or of more than kMaxGpus, is ignored.
  GpuLinks(std::vector<std::uint8_t> distances, std::size_t gpus);

  bool are_known() const { return gpus_ > 0; }
  // Returns `count` of the free slots, so that the sum of their pairwise distances is low, and close GPUs are
  // adjacent. Of equally good sets, it takes the one that leaves the best-connected GPUs free. The links must
  // be known, and `count` must be from 1 to the number of free slots.
  GpuSlots choose(const GpuSlots& free, std::size_t count) const;

 private:
  int distance_to(std::uint16_t gpu, const GpuSlots& others) const;
  int distance_within(const GpuSlots& gpus) const;

  std::vector<std::uint8_t> distances_;
  std::size_t gpus_ = 0;
};

}  // namespace troupe::gcs
