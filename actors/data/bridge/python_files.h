// The files of actors/data/python, which the library embeds. Constant data.
#pragma once

#include <map>
#include <string_view>

namespace troupe::data {

// Returns their contents by their relative paths.
std::map<std::string_view, std::string_view> python_files();

}  // namespace troupe::data
