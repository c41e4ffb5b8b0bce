// The options --since and --until. Thread: main. Errors: UsageError.
#pragma once

#include <cstdint>
#include <string>

#include "tools/troupe/cli/app.h"

namespace troupe::tools {

struct PeriodOptions {
  std::string since, until;
};

// The Unix milliseconds from `since` up to, but not including, `until`.
struct Period {
  std::int64_t since = 0, until = INT64_MAX;
};

void add_period_options(App& app, PeriodOptions& options);
Period read_period(const PeriodOptions& options);

}  // namespace troupe::tools
