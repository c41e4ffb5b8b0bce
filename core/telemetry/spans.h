// This process's part of a timeline. While none is recorded all of it costs one load.
//
// Thread: any. Slices wait here for the next report; what finds no room is dropped.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>
#include <vector>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

inline constinit std::atomic<bool> recording{false};
inline bool is_recording() { return recording.load(std::memory_order_relaxed); }

// Chooses the first kFirst of each round, a second or so, and of the others one in kStride.
// Owner: one thread, or one lane.
class Sampler {
 public:
  static constexpr std::uint32_t kFirst = 500, kStride = 1021;  // a prime: loops do not fall into step
  static void next_round() { round_.fetch_add(1, std::memory_order_relaxed); }

  // For how many this one stands; 0: it is not chosen.
  std::uint32_t next() {
    if (std::uint32_t round = round_.load(std::memory_order_relaxed); round != mine_) [[unlikely]] {
      mine_ = round;
      first_ = kFirst;
    }
    if (first_ > 0) [[unlikely]]
      return --first_, 1;
    return --skip_ > 0 ? 0 : skip_ = kStride;  // counts on from round to round
  }

 private:
  static inline constinit std::atomic<std::uint32_t> round_{0};
  std::uint32_t mine_ = 0, first_ = kFirst, skip_ = kStride;
};

std::int64_t unix_ns();
std::uint64_t new_arrow();  // at random, never 0
void record(Slice slice);   // of this thread, unless it names one
std::vector<Slice> take_slices();

// From here to its end, if a timeline is recorded and its thread's sampler chooses it, or `surely`.
class [[nodiscard]] Span {
 public:
  Span() = default;
  Span(std::string_view name, std::string_view kind, bool surely = false) {
    if (is_recording()) [[unlikely]]
      begin(name, kind, surely);
  }
  Span(Span&&) = default;
  ~Span() {
    if (slice_) [[unlikely]]
      end();
  }

  explicit operator bool() const { return slice_ != nullptr; }  // it will be in the timeline
  void describe(std::string_view detail) {
    if (slice_) slice_->detail = detail;
  }

 private:
  void begin(std::string_view name, std::string_view kind, bool surely);
  void end();

  std::unique_ptr<Slice> slice_;
};

}  // namespace troupe::telemetry
