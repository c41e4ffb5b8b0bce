// The searcher and the stopping rule that a plan names.
#pragma once

#include <memory>

#include "actors/sweep/config/config.h"
#include "actors/sweep/stopping/rule.h"

namespace troupe::sweep {

// A grid has no searcher of its own: Proposer walks through it.
std::unique_ptr<Searcher> make_searcher(const Plan& plan);
std::unique_ptr<Rule> make_rule(const Plan& plan);
// Returns whether the searcher learns from results.
bool learns(const Plan& plan);

}  // namespace troupe::sweep
