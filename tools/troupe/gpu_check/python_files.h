// The scripts of the directory python/, which the command contains.
#pragma once

#include <map>
#include <string_view>

namespace troupe::gpu_check {

// Maps each file's name to its content.
std::map<std::string_view, std::string_view> python_files();

}  // namespace troupe::gpu_check
