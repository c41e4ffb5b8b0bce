// Options such as --notice 30s.
#pragma once

#include <chrono>
#include <string>

#include "core/config/amounts.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

// Throws UsageError, which names the option. An option that was not given is 0.
inline std::chrono::milliseconds duration_of(const char* option, const std::string& text) {
  if (text.empty()) return {};
  auto found = parse_duration(text);
  if (!found) throw UsageError(std::string(option) + ": " + found.error().message);
  return std::chrono::milliseconds(*found);
}

}  // namespace troupe::tools
