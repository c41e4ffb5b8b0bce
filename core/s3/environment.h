// Reads this process's environment variables and AWS files. Nothing is cached. Thread-safe, unless another
// thread modifies the environment.
#pragma once

#include <string>

#include "core/base/error.h"
#include "core/s3/profile.h"

namespace troupe::s3 {

// Returns "" if the variable is not set.
std::string process_variable(const char* name);

// Reads a file of at most 16 MiB, and never waits for the writer of a pipe. Fails with not_found if the file
// does not exist, and with invalid_argument otherwise. `what` names the file's role in errors.
Result<std::string> read_small_file(const std::string& path, const std::string& what);

// Loads the selected profile. Fails with invalid_argument, unless the environment has an access key: such a
// program needs no files, so it gets a warning and an empty profile.
Result<Profile> load_profile(const Variables& variable);

}  // namespace troupe::s3
