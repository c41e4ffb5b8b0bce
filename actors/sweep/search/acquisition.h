// Finds the point of the unit cube with the highest score. Like Optuna's GPSampler, it starts from the best
// of many samples, and alternates between gradient steps in the continuous coordinates and a search of the
// values of each discrete one.
//
// Pure; any thread.
#pragma once

#include <functional>
#include <vector>

#include "actors/sweep/search/gaussian.h"
#include "actors/sweep/search/random.h"

namespace troupe::sweep {

struct Acquisition {
  const std::vector<Dimension>& dimensions;
  std::function<std::vector<double>(const GaussianProcess::Points&)> score;
  Searcher::Filter passes;
  GaussianProcess::Points promising;  // Some samples are drawn near these. There must be at least one.
  GaussianProcess::Points known;      // The result keeps a small distance from these.
};

// Returns a point that fails the filter or is close to a known one only if it finds no other.
Point highest_point(const Acquisition& acquisition, Random& random);

}  // namespace troupe::sweep
