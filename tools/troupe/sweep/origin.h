// Remembers the batch job that began a sweep, in the file `origin` of its directory. Any thread.
#pragma once

#include <string>

namespace troupe::tools {

// Does nothing outside of a job. Throws Failure.
void record_origin(const std::string& directory);
bool began_in_this_job(const std::string& directory);
// Returns whether this process is part of a workflow's step, and a step with other inputs began the sweep.
bool began_with_other_inputs(const std::string& directory);

}  // namespace troupe::tools
