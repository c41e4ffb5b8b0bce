// Lets a language binding interrupt the waits of a thread, for example on Ctrl-C.
//
// It lives on the stack of that thread.
#pragma once

#include <cstdint>
#include <utility>

namespace troupe::detail {

class Interruptible {
 public:
  using Check = void (*)();
  static constexpr std::int64_t kIntervalNs = 50'000'000;

  // While this object exists, a wait calls `check` at each interval, and passes on what that throws. A null
  // pointer turns the checks off.
  explicit Interruptible(Check check) : outer_(std::exchange(check_, check)) {}
  ~Interruptible() { check_ = outer_; }
  Interruptible(const Interruptible&) = delete;

  static Check check() { return check_; }

 private:
  static inline constinit thread_local Check check_ = nullptr;
  Check outer_;
};

}  // namespace troupe::detail
