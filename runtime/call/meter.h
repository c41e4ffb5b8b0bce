// Counts the calls that a lane's actors serve, times some of them, and puts calls into the timeline.
//
// Owner: the process, one for each lane. Thread: the lane's, under its baton; so a call costs no locked
// instruction and, unless it is chosen, no look at the clock.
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
  static void make_all(std::size_t lanes);  // once, before they run
  static CallMeter* of(std::size_t lane) { return lane < count_ ? all_ + lane : nullptr; }
  static void update_series();  // the control thread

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
    std::uint64_t told = 0;  // the control thread's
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

// For a call that is made now: the arrow that leads to it in the timeline, whose upper half names its chain.
// 0: it is not in there.
std::uint64_t begin_arrow(ActorId callee);
inline std::uint64_t arrow_to(ActorId callee) {
  static thread_local constinit telemetry::Sampler sampler;
  return telemetry::is_recording() && sampler.next() > 0 ? begin_arrow(callee) : 0;
}

}  // namespace troupe
