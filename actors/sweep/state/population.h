// Population-based training (Jaderberg et al., 2017), in synchronous generations. When every member has
// trained for the perturbation interval, the worst members are replaced by new trials. Each starts from the
// checkpoint of one of the best members, with perturbed parameters.
//
// It is pure, and its decisions do not depend on the order in which the members arrive. The sweep's state
// owns it, and one thread at a time may use it.
#pragma once

#include <deque>
#include <vector>

#include "actors/sweep/config/config.h"
#include "actors/sweep/search/random.h"

namespace troupe::sweep {

class Population {
 public:
  struct Start {
    std::uint32_t trial = 0;   // The member that continues, or 0 for a new trial.
    std::uint32_t parent = 0;  // It is 0 in the first generation, whose points the searcher chooses.
    Point at = {};
  };

  Population(const Plan& plan, const PbtOptions& options);  // Both must outlive it.

  // New trials come first, so their parents' checkpoints are copied before the parents change them.
  const std::deque<Start>& pending() const { return pending_; }
  std::int64_t until() const { return until_; }  // Returns the last step of the current generation.
  void started();                                // The first pending start took place.

  // Each member calls one of these once per generation. They return the paused members to stop.
  std::vector<std::uint32_t> paused(std::uint32_t trial, double loss, const Point& at);
  std::vector<std::uint32_t> failed();     // The member is replaced.
  std::vector<std::uint32_t> completed();  // The member leaves the population.

 private:
  struct Member {
    double loss;
    std::uint32_t trial;
    Point at;
  };
  std::vector<std::uint32_t> count_arrival();
  Point allowed_perturbation(const Point& at, Random& random) const;
  Point perturb(Point at, Random& random) const;

  const Plan& plan_;
  const PbtOptions& options_;
  std::deque<Start> pending_;
  std::vector<Member> paused_;
  std::size_t missing_, failed_ = 0;
  std::int64_t until_;
};

}  // namespace troupe::sweep
