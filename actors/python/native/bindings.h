// The parts of the module troupe._native. troupe/_native.pyi declares what they define.
#pragma once

#include <optional>

#include "actors/python/native/calls.h"
#include "actors/python/native/convert.h"
#include "troupe/gang.h"

namespace troupe::python {

using PyGang = InSession<PlacementGroup>;

void bind_references(nb::module_& module);
void bind_callables(nb::module_& module);
void bind_sweeps(nb::module_& module);
void bind_groups(nb::module_& module);
void bind_jobs(nb::module_& module);
void bind_cluster(nb::module_& module);
void bind_data(nb::module_& module);
void bind_train(nb::module_& module);

// Takes Ray's name of a strategy, such as PACK. Throws ValueError for another text.
PlacementGroupOptions with_strategy(PlacementGroupOptions options, const std::string& strategy);

// Throws ValueError for a negative number. A very long time counts as a century.
std::chrono::nanoseconds duration_of(double seconds, const char* name);

nb::object to_reference(std::shared_ptr<Outcome> outcome);
nb::object to_generator(ItemStream stream);

}  // namespace troupe::python
