// Parses the values of --metadata. Pure; throws UsageError.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "tools/troupe/command.h"

namespace troupe::tools {

inline std::vector<std::pair<std::string, std::string>> parse_metadata(
    const std::vector<std::string>& given) {
  std::vector<std::pair<std::string, std::string>> out;
  for (const std::string& one : given) {
    auto equals = one.find('=');
    if (equals == one.npos || equals == 0)
      throw UsageError("--metadata: expected KEY=VALUE, got \"" + one + "\"");
    out.emplace_back(one.substr(0, equals), one.substr(equals + 1));
  }
  return out;
}

}  // namespace troupe::tools
