// Carries the results of an earlier sweep over to a new one, whose searcher learns from them and does not
// repeat them.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/state/record.h"

namespace troupe::sweep {

struct WarmStart {
  std::vector<Record> priors;
  std::string summary;  // Reports how many results were used and skipped.
};

// Throws what JournalReader throws, and InvalidArgument if the metrics differ or no result fits the new
// search space.
WarmStart read_warm_start(const std::string& earlier_directory, const Plan& plan);

}  // namespace troupe::sweep
