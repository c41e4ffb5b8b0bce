// The parts of a cache key that stand for the user's functions. Any thread.
#pragma once

#include <string>
#include <vector>

namespace troupe::data {

// Covers the executable and the libraries that are loaded at the first call.
const std::string& program_identity();

// Covers the declared files and values. Throws NotFound if a file is missing.
//
// A C++ function without arguments can be configured only through global variables. If the pipeline has such
// a function and declares nothing, the result covers the command line and the files that it names instead.
std::string dependency_identity(const std::vector<std::string>& files, const std::vector<std::string>& values,
                                bool has_function_without_arguments);

}  // namespace troupe::data
