// The chain of callers that may be waiting for a call, for deadlock detection. These are plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "core/base/ids.h"

namespace troupe {

// One caller that may be waiting: the actor and the call it made.
struct Hop {
  ActorId actor;
  std::uint64_t call = 0;
  bool operator==(const Hop&) const = default;
};

// The hops of a call, outermost first. Nearly all calls have at most two, which are stored inline.
class HopList {
 public:
  HopList() = default;
  HopList(const HopList& other) { *this = other; }
  HopList(HopList&& other) noexcept { *this = std::move(other); }
  ~HopList() { delete[] more_; }
  HopList& operator=(const HopList& other) {
    if (this == &other) return *this;
    clear();
    for (const Hop& hop : other) push_back(hop);
    return *this;
  }
  HopList& operator=(HopList&& other) noexcept {
    for (std::uint32_t i = 0; i < kFew; ++i) few_[i] = other.few_[i];
    size_ = std::exchange(other.size_, 0);
    capacity_ = std::exchange(other.capacity_, capacity_);
    more_ = std::exchange(other.more_, more_);
    return *this;
  }

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  const Hop* begin() const { return more_ != nullptr ? more_ : few_; }
  const Hop* end() const { return begin() + size_; }
  Hop& back() { return (more_ != nullptr ? more_ : few_)[size_ - 1]; }
  void clear() { size_ = 0; }
  void push_back(Hop hop) {
    if (size_ == capacity_) grow();
    (more_ != nullptr ? more_ : few_)[size_++] = hop;
  }

 private:
  static constexpr std::uint32_t kFew = 2;
  void grow();

  Hop few_[kFew];
  std::uint32_t size_ = 0, capacity_ = kFew;
  Hop* more_ = nullptr;  // It is owned. A vector would add compile time to every program.
};

}  // namespace troupe
