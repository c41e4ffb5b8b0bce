// Counts the calls that a lane's actors serve, times some of them, and puts calls into the timeline.
//
// Owner: the process, which has one for each lane. Thread: the lane's, under its lock. So a call needs no
// locked instruction, and reads the clock only if it is sampled.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "core/telemetry/series.h"
#include "core/telemetry/spans.h"
#include "runtime/call/class_table.h"
#include "runtime/call/invocation.h"

namespace troupe {

class alignas(64) CallMeter {
 public:
  static void make_all(std::size_t lanes);  // Call it once, before the lanes start.
  static CallMeter* of(std::size_t lane) { return lane < count_ ? all_ + lane : nullptr; }
  static void update_series();  // Only the control thread calls it.

  void begin(const ClassTable& table, const Invocation& call) {
    if (call.method >= kFirstBuiltIn) return;
    Tally& tally = tally_of(table);
    tally.calls.store(tally.calls.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    if (std::uint32_t weight = tally.sampler.next(); weight > 0 || call.trace != 0) [[unlikely]]
      open(call, weight);
  }
  void end(const ClassTable& table, const Invocation& call, const Error* failure) {
    if (!open_.empty() || failure != nullptr) [[unlikely]]
      close(table, call, failure);
  }

 private:
  struct Tally {
    const ClassTable* table;
    Tally* next;
    telemetry::Series *served, *failed, *seconds;
    std::atomic<std::uint64_t> calls{0};
    std::uint64_t reported = 0;  // Only the control thread uses it.
    telemetry::Sampler sampler{};
  };
  struct Open {
    const Invocation* call;
    std::int64_t since;
    std::uint32_t weight;
  };
  Tally& tally_of(const ClassTable& table) {
    for (Tally* at = first_.load(std::memory_order_relaxed); at != nullptr; at = at->next)
      if (at->table == &table) return *at;
    return add(table);
  }
  Tally& add(const ClassTable& table);
  void open(const Invocation& call, std::uint32_t weight);
  void close(const ClassTable& table, const Invocation& call, const Error* failure);

  static inline CallMeter* all_ = nullptr;
  static inline std::size_t count_ = 0;
  std::atomic<Tally*> first_{nullptr};
  std::vector<Open> open_;
};

// Returns the ID of the timeline arrow for a new call, or 0 if the call is not recorded. The upper half of
// the ID identifies the call chain.
std::uint64_t begin_arrow(ActorId callee);
inline std::uint64_t arrow_to(ActorId callee) {
  static thread_local constinit telemetry::Sampler sampler;
  return telemetry::is_recording() && sampler.next() > 0 ? begin_arrow(callee) : 0;
}

}  // namespace troupe
