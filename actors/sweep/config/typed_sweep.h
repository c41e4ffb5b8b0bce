// A sweep that is typed on a command line: `train.py lr=loguniform(1e-5,1e-1) bs=16,32`.
//
// Pure; any thread. InvalidArgument names the part that is wrong.
#pragma once

#include <string>
#include <vector>

namespace troupe::sweep {

struct TypedSweep {
  std::string program;
  std::vector<std::string> parameters;  // name=VALUES
  std::string metric, goal, searcher;   // They are empty if not set.
};

// Returns the text of the equivalent sweep file. VALUES is a single value, a list (`0.1,0.01` or
// `[0.1,0.01]`), range(0,10,2) with an exclusive end, uniform(a,b), loguniform(a,b), int(a,b) or choice(a,b).
std::string sweep_file_of(const TypedSweep& typed);
// Returns warnings about syntax that means something else in other tools.
std::vector<std::string> warnings_of(const TypedSweep& typed);
// Converts items such as "seed=1,2,3" into the value of `troupe.repeats`.
std::string repeats_of(const std::vector<std::string>& items);
// Converts items such as "lr=0.001,layers=2" into the value of `troupe.initial_trials`.
std::string initial_trials_of(const std::vector<std::string>& items);

}  // namespace troupe::sweep
