// How many files are unpacked at a time: more while the steps wait for them, fewer while they do not. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

namespace troupe::data {

class Pace {
 public:
  // Parts that a reader is asked for: of the file whose turn it is, and of one behind it.
  static constexpr std::size_t kAheadInTurn = 2, kAheadBehind = 16;

  void took_part(bool has_waited, std::size_t max) {
    in_time_ = has_waited ? 0 : in_time_ + 1;
    if (has_waited) ++readers_;
    if (in_time_ > readers_ * kAheadBehind) {  // more than they can have had in store
      in_time_ = 0;
      --readers_;
    }
    readers_ = std::max<std::size_t>(std::min(readers_, max), 1);
  }
  std::size_t readers() const { return readers_; }

 private:
  std::size_t readers_ = 1, in_time_ = 0;  // parts in a row
};

}  // namespace troupe::data
