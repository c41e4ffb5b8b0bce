// Measures the cost of a searcher's suggestions.
#pragma once

#include <cstdint>

namespace troupe::bench {

// Returns TPE's suggestions per second after `finished` trials in five dimensions. Each suggestion includes
// the start and the end of its trial.
double tpe_suggestions(std::uint32_t finished = 10'000, std::uint32_t suggestions = 5'000);

}  // namespace troupe::bench
