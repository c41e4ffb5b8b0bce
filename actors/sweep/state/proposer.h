// Chooses the parameters of new trials: the user's initial trials first, and then the searcher's suggestions,
// within the constraints, and without repeating a combination while untried ones remain. Points are numbered
// from 1, like trials, but the repeats of a point share its number.
//
// It is pure, like the searcher. The sweep's state owns it, and one thread at a time may use it.
#pragma once

#include <memory>
#include <optional>
#include <unordered_set>

#include "actors/sweep/config/config.h"

namespace troupe::sweep {

class Proposer {
 public:
  explicit Proposer(const Plan& plan);  // `plan` must outlive it.
  Proposer(const Proposer&) = delete;
  Proposer& operator=(const Proposer&) = delete;

  // Returns a settled point, or nothing when the grid is complete.
  std::optional<Point> propose(std::uint32_t point);
  // Adds a result of an earlier sweep. It must be called before the first trial begins.
  void add_prior(const Point& at, double loss);
  void began(std::uint32_t point, const Point& at);
  void ended(std::uint32_t point, double loss);  // The loss of a failed trial is NaN.
  void measured(std::uint32_t point, const std::vector<double>& losses);  // See Searcher.

  // Returns the number of untried combinations of a grid.
  std::uint64_t untried() const;
  // Returns whether every combination was tried, so that trials repeat earlier ones.
  bool is_exhausted() const { return is_exhausted_; }

 private:
  bool was_tried(const Point& at) const { return tried_.contains(plan_.space.key(at)); }
  std::optional<Point> next_in_grid();
  bool is_wanted(const Point& at) const;
  std::optional<Point> wanted_near(const Point& at, Random& random) const;

  const Plan& plan_;
  std::unique_ptr<Searcher> searcher_;
  std::unordered_set<std::uint64_t> tried_;
  bool avoids_repeats_;
  bool is_exhausted_ = false;
  std::uint64_t grid_cursor_ = 0;  // Every earlier grid point was tried.
  std::uint32_t priors_ = 0;       // The searcher numbers them before the trials.
};

}  // namespace troupe::sweep
