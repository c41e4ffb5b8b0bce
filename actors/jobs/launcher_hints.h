// Recognizes launchers that would not form one process group under --launch. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "actors/jobs/request.h"

namespace troupe::jobs {

// `text` is the job's command line and the contents of its shell script. Returns a warning with a newline, or
// an empty string.
std::string launcher_warning(std::string_view text, const JobRequest& request);

}  // namespace troupe::jobs
