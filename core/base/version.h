// The version of Troupe. The top-level CMakeLists.txt defines it.
#pragma once

namespace troupe {

// Returns MAJOR.MINOR.PATCH as a static string. Thread-safe.
const char* version();

}  // namespace troupe
