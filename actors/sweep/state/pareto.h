// Ranks the trials of a multi-objective sweep by the number of trials that dominate them, which are those
// that are at least as good in every objective and better in one (Fonseca and Fleming, 1993). The Pareto
// front has rank 0.
//
// It is pure. The sweep's state owns it, and one thread at a time may use it.
#pragma once

#include <cstdint>
#include <vector>

namespace troupe::sweep {

class ParetoRanks {
 public:
  struct Rank {
    std::uint32_t trial, rank;
  };
  // Higher ranks are not distinguished, so that adding a trial only compares it with those near the front.
  static constexpr std::uint32_t kWorstRank = 20;

  // Adds a trial's finite losses. Returns the ranks that changed, and the new trial's rank last.
  std::vector<Rank> add(std::uint32_t trial, std::vector<double> losses);
  std::vector<std::uint32_t> front() const;  // Returns trial numbers, ordered by the first objective.

 private:
  struct Entry {
    std::uint32_t trial;
    std::vector<double> losses;
    std::uint32_t rank = 0;
  };
  std::vector<Entry> entries_;
};

}  // namespace troupe::sweep
