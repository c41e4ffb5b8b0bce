// The arguments of a Python actor's constructor. The head stores them, so large ones travel as an object.
//
// Both functions may wait, and must be called without the GIL. Errors: Failure and DecodeError.
#pragma once

#include "actors/python/native/value.h"

namespace troupe::python {

// No object lives as long as a detached actor. If it has large arguments, this therefore waits for its
// constructor, or throws InvalidArgument if it may restart.
std::shared_ptr<Actor> spawn_with(const ClassTable& table, const ActorOptions& options, const Call& call);
Call read_constructor_arguments(Reader& from);

}  // namespace troupe::python
