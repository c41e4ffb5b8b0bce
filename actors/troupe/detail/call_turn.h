// Reserves the position of a call whose arguments are futures. Later calls of the same thread to the same
// actor wait until this object and its copies are destroyed. Any thread may use it.
#pragma once

#include <memory>
#include <tuple>

#include "troupe/future.h"

namespace troupe::detail {

class ActorRef;

class CallTurn {
 public:
  // Throws InvalidArgument for an empty handle. An unordered turn holds no other call back, and only makes
  // the program's exit wait for its call.
  explicit CallTurn(const std::shared_ptr<ActorRef>& actor, bool is_ordered = true);
  CallTurn(const CallTurn& other);
  ~CallTurn();

  // While it exists, the calls that this thread makes to the actor belong to the turn.
  class Use {
   public:
    explicit Use(const CallTurn& turn);
    ~Use();
    Use(const Use&) = delete;

   private:
    const CallTurn* before_;
  };
  // Returns the turn that this thread is using for the actor, or null.
  static const CallTurn* in_use(const std::shared_ptr<ActorRef>& actor);

  // Completes when all earlier calls have been sent. Call it at most once.
  Future<void> future() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

// Functions and pools have no call order.
struct NoTurn {
  struct Use {
    explicit Use(const NoTurn&) {}
  };
};

inline std::tuple<> future_of_turn(const NoTurn&) { return {}; }
template <class Turn>
auto future_of_turn(const Turn& turn) {
  return std::make_tuple(turn.future());
}

}  // namespace troupe::detail
