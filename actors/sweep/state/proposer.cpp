#include "actors/sweep/state/proposer.h"

#include <algorithm>

#include "actors/sweep/search/random.h"
#include "actors/sweep/state/choices.h"

namespace troupe::sweep {
namespace {

// The sweep file's reader has found that at least one in 10,000 draws meets the constraints.
constexpr std::size_t kMaxDraws = 10'000'000;

}  // namespace

Proposer::Proposer(const Plan& plan)
    : plan_(plan),
      searcher_(make_searcher(plan)),
      avoids_repeats_((plan.space.can_repeat() && plan.sequences.empty()) || learns(plan)) {
  searcher_->prefer([this](const Point& at) { return is_wanted(plan_.space.settle(at, false)); });
}

bool Proposer::is_wanted(const Point& at) const {
  return plan_.space.allows(at) && (!avoids_repeats_ || is_exhausted_ || !was_tried(at));
}

std::optional<Point> Proposer::propose(std::uint32_t point) {
  const Space& space = plan_.space;
  std::optional<Point> at = space.places() != 0 ? next_in_grid() : searcher_->suggest(priors_ + point);
  if (!at) return {};
  Random random(~plan_.seed, priors_ + point);
  if (space.places() == 0) {
    at = space.settle(std::move(*at), searcher_->is_sampling());
    if (!is_wanted(*at)) at = wanted_near(*at, random);
  }
  if (!at) return {};
  for (const auto& [parameter, indexes, stride] : plan_.sequences)
    space.move_to_listed(*at, parameter, indexes[(point - 1) / stride % indexes.size()]);
  if (point > plan_.initial_trials.size()) return at;
  for (std::size_t draw = 0; draw < kMaxDraws; ++draw, at = space.sample(random))
    if (plan_.move_to_initial_trial(*at, point)) return at;
  return {};
}

std::optional<Point> Proposer::next_in_grid() {
  for (; untried() > 0 && grid_cursor_ < plan_.space.places(); ++grid_cursor_)
    if (Point at = plan_.space.place(grid_cursor_); !was_tried(at) && plan_.space.meets_constraints(at))
      return at;
  return {};
}

// A learned suggestion is replaced by a neighbor if possible. With 30 draws for each tried combination, the
// last untried one of a uniform space is missed with a probability of e^-30.
std::optional<Point> Proposer::wanted_near(const Point& at, Random& random) const {
  if (at.empty()) return at;
  const Space& space = plan_.space;
  std::size_t neighbors = searcher_->is_sampling() ? 0 : 64;
  std::size_t max_repeats = std::max<std::size_t>(30 * tried_.size(), 10'000);
  std::optional<Point> repeat = space.allows(at) ? std::optional(at) : std::nullopt;
  for (std::size_t draw = 0, repeats = 0; draw < kMaxDraws + max_repeats && repeats < max_repeats; ++draw) {
    Point candidate = at;
    if (draw < neighbors) {
      candidate[random.below(static_cast<std::uint32_t>(at.size()))] = random.uniform();
      candidate = space.settle(std::move(candidate), false);
    } else {
      candidate = space.sample(random);
    }
    if (is_wanted(candidate)) return candidate;
    if (!space.allows(candidate)) continue;
    ++repeats;
    if (!repeat) repeat = std::move(candidate);
  }
  return repeat;
}

void Proposer::add_prior(const Point& at, double loss) {
  ++priors_;
  if (avoids_repeats_ && plan_.space.meets_constraints(at)) tried_.insert(plan_.space.key(at));
  searcher_->began(priors_, at);
  searcher_->ended(priors_, loss);
}

void Proposer::began(std::uint32_t point, const Point& at) {
  bool is_repeat = avoids_repeats_ && !tried_.insert(plan_.space.key(at)).second;
  // Version 1 repeated combinations freely, and population-based training copies them on purpose.
  if (is_repeat && plan_.space.can_repeat() && point > plan_.initial_trials.size() && plan_.version >= 2 &&
      !plan_.pbt)
    is_exhausted_ = true;
  searcher_->began(priors_ + point, at);
}

// The first generation of a population must not depend on the order in which its members finish.
void Proposer::ended(std::uint32_t point, double loss) {
  if (!plan_.pbt) searcher_->ended(priors_ + point, loss);
}

void Proposer::measured(std::uint32_t point, const std::vector<double>& losses) {
  searcher_->measured(priors_ + point, losses);
}

std::uint64_t Proposer::untried() const {
  return plan_.space.combinations() - std::min<std::uint64_t>(plan_.space.combinations(), tried_.size());
}

}  // namespace troupe::sweep
