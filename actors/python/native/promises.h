// References that leave their process before they are done. A light actor stands for each: the process that
// made the call gives it the outcome, and the receivers wait for it there. It ends with its handles, or its
// creator.
//
// Thread-safe. Errors: Failure.
#pragma once

#include <span>

#include "actors/python/native/outcome.h"

namespace troupe::python {

std::span<const ClassTable* const> promise_classes();

// Spawns the actor, which may wait for the object store. The outcome must have a state.
std::shared_ptr<Actor> publish(const std::shared_ptr<Outcome>& outcome);
Ref<Outcome::State> await_published(const std::shared_ptr<Actor>& promise);
void cancel_published(const std::shared_ptr<Actor>& promise, bool with_force);  // It does not wait.

}  // namespace troupe::python
