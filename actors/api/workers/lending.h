// Hooks through which the rest of the API informs the worker of the running function (function_worker.h).
// Except for function_waits(), they do nothing in code that is not part of a remote function.
#pragma once

#include <cstdint>

#include "core/base/ids.h"

namespace troupe {

class ActorCell;
class CallState;

namespace detail {

// Reports that a function or an actor starts or stops waiting, so that it lends its resources. Requires the
// lane's lock.
void function_waits(const ActorCell& cell, bool begins, bool has_timeout = false);

class FunctionWait {
 public:
  FunctionWait(const ActorCell& cell, bool has_timeout) : cell_(cell), has_timeout_(has_timeout) {
    function_waits(cell_, true, has_timeout_);
  }
  ~FunctionWait() { function_waits(cell_, false, has_timeout_); }
  FunctionWait(const FunctionWait&) = delete;

 private:
  const ActorCell& cell_;
  bool has_timeout_;
};

bool is_in_function();

// Waits as Lane::wait does. A thread that a function has started lends the function's CPUs meanwhile.
bool wait_outside_actors(CallState& state, std::int64_t limit);

// Keeps the running function's worker, which owns the actor, alive until the actor has exited.
void keep_worker_while_alive(ActorId actor);

// Frees the resources of this caller's idle function workers, because it is about to spawn an actor.
// Thread-safe.
void release_idle_workers();

}  // namespace detail
}  // namespace troupe
