// Asks the dynamic loader which libraries it would load for a program. No code of the program runs.
// Thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe {

struct LoaderReport {
  std::map<std::string, std::string> found;  // The path for each library's file name.
  // The loader's complaint for each library that is missing or too old, by file name. A complaint that names
  // no library has an empty key.
  std::map<std::string, std::string> problems;
};

LoaderReport parse_loader_report(std::string_view output);

// `environment` is complete, and an empty `directory` means the current one. A static executable gets an
// empty report. Fails if the loader is missing or does not finish in 60 s.
Result<LoaderReport> ask_loader(const std::string& executable, std::vector<std::string> environment,
                                const std::string& directory);

}  // namespace troupe
