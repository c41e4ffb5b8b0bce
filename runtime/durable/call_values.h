// The values that a journaled call takes from outside its actor, such as the time. The first run records
// them, and a replay gets them again.
//
// Pure. Owner: DurableActor. Thread: the actor's lane.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace troupe {

struct CallValue {
  // The numbers are stored in journals.
  enum class Kind : std::uint8_t { time = 1, seed = 2, spawn = 3 };
  Kind kind = Kind::time;
  std::uint64_t value = 0;
};

class CallValues {
 public:
  void expect(std::span<const CallValue> recorded) { recorded_.assign(recorded.begin(), recorded.end()); }
  // Takes the next recorded value of this kind.
  std::optional<std::uint64_t> recall(CallValue::Kind kind) {
    auto found = std::ranges::find(recorded_, kind, &CallValue::kind);
    if (found == recorded_.end()) return std::nullopt;
    std::uint64_t value = found->value;
    recorded_.erase(found);
    return value;
  }
  void record(CallValue value) { unwritten_.push_back(value); }
  bool has_unwritten() const { return !unwritten_.empty(); }
  std::vector<CallValue> take_unwritten() { return std::exchange(unwritten_, {}); }

  void end_call() {
    recorded_.clear();
    unwritten_.clear();
    time.reset();
    random_state.reset();
    spawns = 0;
  }

  // These last for one call.
  std::optional<std::uint64_t> time, random_state;
  std::uint64_t spawns = 0;

 private:
  std::vector<CallValue> recorded_, unwritten_;
};

}  // namespace troupe
