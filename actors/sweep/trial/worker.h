// The functions that run a sweep's trials on whatever node has room, one after the other.
//
// Each comes back after a while, so that other programs get their turn, or when there is nothing to do.
// Where the node does not see the sweep's folders they work in copies; InvalidArgument: these are too large.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "actors/sweep/controller/controller.h"
#include "actors/sweep/trial/link.h"
#include "troupe/handle.h"

namespace troupe::sweep {

// `source`: the journal's first record, which has the plan. `run` gets the sweep's folder on this node.
using RunTrial = std::function<void(const Plan&, const std::string&, const Assignment&, Link&)>;
void run_trials(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                const std::string& directory, const RunTrial& run);
// Those that are commands.
void run_programs(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                  const std::string& directory);

}  // namespace troupe::sweep
