// The remote functions that run a sweep's trials, one after another, on any node with free resources.
//
// Each returns when it is idle, or after a while so that other programs get resources too. On a node that
// cannot access the sweep's directories, they use copies, and throw InvalidArgument if those are too large.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "actors/sweep/controller/controller.h"
#include "actors/sweep/trial/link.h"
#include "troupe/handle.h"

namespace troupe::sweep {

// `source` is the journal's first record, which has the plan. `run` gets the sweep's directory on this node.
using RunTrial = std::function<void(const Plan&, const std::string&, const Assignment&, Link&)>;
void run_trials(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                const std::string& directory, const RunTrial& run, bool runs_one = false);
// Runs trials that are commands.
void run_programs(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                  const std::string& directory);

}  // namespace troupe::sweep
