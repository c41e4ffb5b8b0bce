// The resources of a loop's ranks: one gang for those that it requires, and a preemptible one for each
// elastic rank. They stay reserved between attempts.
//
// Owner and thread: the run's.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "troupe/gang.h"

namespace troupe::train {

class RankGangs {
 public:
  RankGangs(std::uint32_t min_ranks, std::uint32_t max_ranks, const std::map<std::string, double>& resources,
            PlacementGroupOptions options);

  // Waits for the required ranks, and returns the options of each rank that can start. Throws Infeasible if
  // the cluster could not hold the required ones at the start of the run. Later, it waits for lost nodes.
  std::vector<ActorOptions> await_bundles();
  bool has_more();  // Whether further ranks could start now.
  // The rank with this index in the last result is being preempted, so its gang must not be used again.
  void give_up(std::size_t index);
  ActorOptions beside_first_rank() const { return required_.bundle(0); }

 private:
  struct Extra {
    PlacementGroup gang;
    Future<std::vector<std::string>> placed;
    std::int64_t asked_at_ms = 0;
  };

  bool is_placed(Extra& extra, std::chrono::milliseconds wait);
  ActorOptions with_resources(ActorOptions options) const;

  std::uint32_t min_ranks_;
  Bundle bundle_;
  PlacementGroupOptions options_;
  PlacementGroup required_;
  std::vector<Extra> extras_;
  std::vector<std::size_t> used_extras_;
  bool has_started_ = false;
};

}  // namespace troupe::train
