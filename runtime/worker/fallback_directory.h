// Workers begin in the folder in which their program began. On a node that lacks it they begin in the one to
// which the program has changed since, which this entry of the job's environment names.
#pragma once

namespace troupe {

inline constexpr const char* kFallbackDirectoryVariable = "TROUPE_OTHER_FOLDER=";

}  // namespace troupe
