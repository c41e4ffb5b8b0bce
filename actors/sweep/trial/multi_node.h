// Runs trials whose command starts on several nodes at once (`troupe.nodes`). A placement group holds one
// actor for each node. The leader is an ordinary worker, and starts each trial on the followers too.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "actors/sweep/controller/controller.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe::sweep {

// The driver owns it. Its placement group and its actors are removed with it.
struct NodeGroup {
  Future<std::vector<std::string>>
      placed;        // It fails with Infeasible if the nodes could never hold the group.
  Future<void> end;  // It resolves when the worker has no more trials to run.
  std::shared_ptr<void> resources;
};

// The arguments are those of run_programs().
NodeGroup start_node_group(const Plan& plan, const Handle<SweepController>& controller, std::uint32_t worker,
                           const std::string& source, const std::string& directory);

}  // namespace troupe::sweep
