// The `parameters` of a sweep file. Those within others get names with dots. Throws as Section does.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/sweep/space/space.h"

namespace troupe::sweep {

using settings::Section;
using settings::to_value;
using settings::YamlNode;

void read_parameters(const Section& all, const std::string& before, Space& to, int depth = 0);

}  // namespace troupe::sweep
