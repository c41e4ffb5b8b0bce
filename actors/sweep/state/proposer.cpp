#include "actors/sweep/state/proposer.h"

#include <algorithm>

#include "actors/sweep/search/random.h"
#include "actors/sweep/state/choices.h"

namespace troupe::sweep {

Proposer::Proposer(const Plan& plan)
    : plan_(plan), searcher_(make_searcher(plan)), avoids_repeats_(plan.space.can_repeat()) {}

std::optional<Point> Proposer::propose(std::uint32_t trial) {
  const Space& space = plan_.space;
  std::optional<Point> at = space.places() != 0 ? next_in_grid() : searcher_->suggest(priors_ + trial);
  if (!at) return {};
  if (space.places() == 0) at = space.settle(std::move(*at), !learns(plan_));
  if (trial <= plan_.initial_trials.size()) {
    for (const auto& [name, value] : plan_.initial_trials[trial - 1])
      if (auto index = space.find(name)) space.move_to(*at, *index, value);
    return at;
  }
  if (avoids_repeats_ && !is_exhausted_ && was_tried(*at)) return untried_near(std::move(*at), trial);
  return at;
}

std::optional<Point> Proposer::next_in_grid() {
  for (; untried() > 0 && grid_cursor_ < plan_.space.places(); ++grid_cursor_)
    if (Point at = plan_.space.place(grid_cursor_); !was_tried(at)) return at;
  return {};
}

// A searcher that learns gets a neighbor of its suggestion if possible. With 30 draws for each tried
// combination, the last untried one of a uniform space is missed with a probability of e^-30.
Point Proposer::untried_near(Point at, std::uint32_t trial) const {
  std::size_t neighbors = learns(plan_) ? 64 : 0;
  std::size_t draws = at.empty() ? 0 : std::max<std::size_t>(30 * tried_.size(), 10'000);
  Random random(~plan_.seed, priors_ + trial);
  for (std::size_t draw = 0; draw < draws; ++draw) {
    Point candidate = at;
    if (draw < neighbors) {
      candidate[random.below(static_cast<std::uint32_t>(at.size()))] = random.uniform();
    } else {
      for (double& coordinate : candidate) coordinate = random.uniform();
    }
    candidate = plan_.space.settle(std::move(candidate), !learns(plan_));
    if (!was_tried(candidate)) return candidate;
  }
  return at;
}

void Proposer::add_prior(const Point& at, double loss) {
  ++priors_;
  if (avoids_repeats_) tried_.insert(plan_.space.key(at));
  searcher_->began(priors_, at);
  searcher_->ended(priors_, loss);
}

void Proposer::began(std::uint32_t trial, const Point& at) {
  bool is_repeat = avoids_repeats_ && !tried_.insert(plan_.space.key(at)).second;
  // Version 1 repeated combinations freely, and population-based training copies them on purpose.
  if (is_repeat && trial > plan_.initial_trials.size() && plan_.version >= 2 && !plan_.pbt)
    is_exhausted_ = true;
  searcher_->began(priors_ + trial, at);
}

// The first generation of a population must not depend on the order in which its members finish.
void Proposer::ended(std::uint32_t trial, double loss) {
  if (!plan_.pbt) searcher_->ended(priors_ + trial, loss);
}

std::uint64_t Proposer::untried() const {
  return plan_.space.combinations() - std::min<std::uint64_t>(plan_.space.combinations(), tried_.size());
}

}  // namespace troupe::sweep
