// Reserves the position of a call whose arguments are futures. Later calls of the same thread to the same
// actor wait until this object is destroyed. It is move-only, and any thread may use it.
#pragma once

#include <memory>
#include <tuple>

#include "troupe/future.h"

namespace troupe::detail {

class ActorRef;

class CallTurn {
 public:
  // Throws InvalidArgument for an empty handle.
  explicit CallTurn(const std::shared_ptr<ActorRef>& actor);
  CallTurn(CallTurn&&) noexcept = default;
  ~CallTurn();

  // Completes when all earlier calls have been sent. Call it at most once.
  Future<void> future() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

// Functions and pools have no call order.
struct NoTurn {};

inline std::tuple<> future_of_turn(const NoTurn&) { return {}; }
template <class Turn>
auto future_of_turn(const Turn& turn) {
  return std::make_tuple(turn.future());
}

}  // namespace troupe::detail
