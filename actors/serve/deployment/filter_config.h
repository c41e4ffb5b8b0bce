// Reads the section `filter` of a deployment file. Thread: any. Errors: InvalidArgument with the file and
// line.
#pragma once

#include "actors/serve/deployment/messages.h"
#include "actors/support/settings/section.h"

namespace troupe::serve {

FilterOptions read_filter(const settings::Section& all);
// Throws if the filter cannot apply to the deployment's versions.
void check_filter(const Deployment& deployment);

}  // namespace troupe::serve
