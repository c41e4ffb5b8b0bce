// Decides how many files are decompressed at once: more while the steps wait, otherwise fewer. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

namespace troupe::data {

class Pace {
 public:
  // The parts that are requested in advance, for the current file and for each later file.
  static constexpr std::size_t kAheadInCurrentFile = 2, kAheadInLaterFile = 16;

  void took_part(bool has_waited, std::size_t max) {
    in_time_ = has_waited ? 0 : in_time_ + 1;
    if (has_waited) ++readers_;
    if (in_time_ > readers_ * kAheadInLaterFile) {  // This is more than they could have read ahead.
      in_time_ = 0;
      --readers_;
    }
    readers_ = std::max<std::size_t>(std::min(readers_, max), 1);
  }
  std::size_t readers() const { return readers_; }

 private:
  std::size_t readers_ = 1, in_time_ = 0;  // in_time_ counts consecutive parts that needed no wait.
};

}  // namespace troupe::data
