// Runs Python's functions and actors in a worker. A process hosts at most one Python actor.
//
// The runtime calls it on a lane, without the GIL.
#pragma once

#include "actors/python/native/convert.h"

namespace troupe::python {

// With this credit, a generator never pauses, so no other call of a serial actor runs in the middle of it.
inline constexpr std::uint32_t kUnlimitedCredit = ~std::uint32_t{0};

inline constexpr std::uint16_t kPickledMethod = 1;  // It follows kTypedMethod, and takes a Call.

// Installs the dynamic classes, and defines what troupe._worker needs.
void bind_host(nb::module_& module);

// Throws InvalidArgument if the name belongs to one of Troupe's own classes.
const ClassTable& python_class(const std::string& name);
std::string describe_hosted_actor();

std::uint16_t function_method();  // The method of function workers that takes a Call.
Invocation* make_function_invocation(Call call);
Invocation* make_method_invocation(Call call);

}  // namespace troupe::python
