// Reads the `parameters` of a sweep file. Nested ones get dotted names. The functions throw as Section does.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/sweep/config/config.h"

namespace troupe::sweep {

using settings::Section;
using settings::to_value;
using settings::YamlNode;

// Returns the index of the parameter that a key or value of `from` names.
std::size_t find_parameter(const Section& from, const YamlNode& name, const Space& space);
// Fills the plan's space, and adds warnings for suspicious ranges. The plan's version and searcher must be
// set.
void read_parameters(const Section& all, Plan& to);
// Reads `troupe.constraints`, before the space becomes a grid.
void read_constraints(const Section& troupe, Space& space);
// Refuses constraints that the search could not meet. The space must be complete.
void check_constraints(const Section& troupe, const Space& space);
// Reads `troupe.initial_trials`. The plan's space must be complete.
void read_initial_trials(const Section& troupe, Plan& to);

}  // namespace troupe::sweep
