// Code that runs later for an actor or the program: a continuation, made now and run when a future is done.
//
// Owner: the continuation. Thread: both ends on the actor's lane. The actor may have ended meanwhile, and the
// call it served then may have been answered: both are looked up again, not kept.
#pragma once

#include <cstdint>
#include <memory>

#include "runtime/call/current.h"

namespace troupe {

// Who runs now: an actor and the call it serves, or the program.
class Behalf {
 public:
  Behalf();

 private:
  friend class Acting;
  std::shared_ptr<ActorCell*> life_;
  const Invocation* call_ = nullptr;
  std::uint32_t turn_ = 0;
};

// Around that code, which is to finish `result`. False: the actor's object is gone, and so is what the code
// refers to.
class Acting {
 public:
  Acting(const Behalf& whose, CallState& result);
  ~Acting();
  Acting(const Acting&) = delete;
  explicit operator bool() const { return may_run_; }

 private:
  bool may_run_ = true;
  ActorCell* cell_ = nullptr;
  Current before_;
};

}  // namespace troupe
