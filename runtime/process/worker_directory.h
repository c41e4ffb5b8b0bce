// The working directory in which this program's workers start.
//
// Workers run `main` as the driver did, so this is the driver's initial directory, not its current one.
// Thread: the main thread, before the Runtime exists.
#pragma once

#include <string>

namespace troupe {

std::string& worker_directory();

}  // namespace troupe
