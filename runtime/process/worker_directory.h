// The working folder in which this program's workers begin.
//
// They go through `main` as the program did, so it is the one in which that was started, not the one to which
// it has changed since. Thread: the main one, before there is a Runtime.
#pragma once

#include <string>

namespace troupe {

std::string& worker_directory();

}  // namespace troupe
