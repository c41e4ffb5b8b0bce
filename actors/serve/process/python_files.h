// The files of actors/serve/python, which the library embeds. Constant data.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

namespace troupe::serve {

// Returns their relative paths and contents.
std::vector<std::pair<std::string_view, std::string_view>> python_files();

}  // namespace troupe::serve
