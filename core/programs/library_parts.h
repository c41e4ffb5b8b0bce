// Finds the files that cuDNN, NVRTC and libtorch open with dlopen() on first use. The linker does not know
// them, so they are not loaded when a program starts. Thread-safe.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Returns the parts that are installed with the library at this path. Most libraries have none.
std::vector<std::string> parts_of_library(const std::string& path);

// It looks only at the names of the files.
bool is_part_of_library(const std::string& part, const std::string& library);

}  // namespace troupe
