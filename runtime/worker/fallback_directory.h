// Workers start in their driver's initial directory. On a node that lacks it, they start in the directory to
// which the driver has changed since, which this entry of the job's environment names.
#pragma once

namespace troupe {

inline constexpr const char* kFallbackDirectoryVariable = "TROUPE_OTHER_FOLDER=";

}  // namespace troupe
