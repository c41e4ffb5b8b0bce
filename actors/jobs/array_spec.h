// Parses the value of --array. It is pure, and any thread may call it.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe::jobs {

struct ArraySpec {
  std::vector<std::uint32_t> indexes;  // In ascending order, and never empty.
  std::uint32_t limit = 0;             // The maximum number of jobs that run at once, or 0.
};

// Accepts Slurm's syntax, such as "0-99%8", "1,3,5" or "0-10:2". The error does not name the option.
Result<ArraySpec> parse_array_spec(std::string_view input);

}  // namespace troupe::jobs
