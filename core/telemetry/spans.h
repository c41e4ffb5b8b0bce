// Records this process's part of a timeline. While recording is off, a span costs one load.
//
// Thread-safe. Slices are buffered until the next report, and are dropped if the buffer is full.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>
#include <vector>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

inline constinit std::atomic<bool> recording{false};
inline bool is_recording() { return recording.load(std::memory_order_relaxed); }

// Samples the first kFirst events of each round, which lasts about a second, and then one in kStride. Owner:
// one thread or lane.
class Sampler {
 public:
  static constexpr std::uint32_t kFirst = 500, kStride = 1021;  // A prime avoids aliasing with loops.
  static void next_round() { round_.fetch_add(1, std::memory_order_relaxed); }

  // Returns the number of events that this event represents, or 0 if it is not sampled.
  std::uint32_t next() {
    if (std::uint32_t round = round_.load(std::memory_order_relaxed); round != mine_) [[unlikely]] {
      mine_ = round;
      first_ = kFirst;
    }
    if (first_ > 0) [[unlikely]]
      return --first_, 1;
    return --skip_ > 0 ? 0 : skip_ = kStride;  // The count carries over to the next round.
  }

 private:
  static inline constinit std::atomic<std::uint32_t> round_{0};
  std::uint32_t mine_ = 0, first_ = kFirst, skip_ = kStride;
};

std::int64_t unix_ns();
std::uint64_t new_arrow();  // Returns a random nonzero ID.
void record(Slice slice);   // The slice's thread defaults to the calling thread.
std::vector<Slice> take_slices();

// Records its own lifetime if a timeline is being recorded, and if it is sampled or `surely` is set.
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

  explicit operator bool() const { return slice_ != nullptr; }  // Whether the span is recorded.
  void describe(std::string_view detail) {
    if (slice_) slice_->detail = detail;
  }

 private:
  void begin(std::string_view name, std::string_view kind, bool surely);
  void end();

  std::unique_ptr<Slice> slice_;
};

}  // namespace troupe::telemetry
