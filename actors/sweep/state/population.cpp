#include "actors/sweep/state/population.h"

#include <algorithm>
#include <cmath>

namespace troupe::sweep {

Population::Population(const Plan& plan, const PbtOptions& options)
    : plan_(plan),
      options_(options),
      pending_(options.population_size),
      missing_(options.population_size),
      until_(options.perturbation_interval) {}

void Population::started() {
  if (!pending_.empty()) pending_.pop_front();
}

std::vector<std::uint32_t> Population::paused(std::uint32_t trial, double loss, const Point& at) {
  paused_.push_back({loss, trial, at});
  return count_arrival();
}

std::vector<std::uint32_t> Population::failed() {
  ++failed_;
  return count_arrival();
}

std::vector<std::uint32_t> Population::completed() { return count_arrival(); }

std::vector<std::uint32_t> Population::count_arrival() {
  if (--missing_ > 0 || paused_.empty()) return {};
  std::sort(paused_.begin(), paused_.end(), [](const Member& a, const Member& b) {
    return std::pair(a.loss, a.trial) < std::pair(b.loss, b.trial);
  });
  std::size_t size = paused_.size() + failed_;
  auto quantile = static_cast<std::size_t>(std::ceil(options_.quantile_fraction * static_cast<double>(size)));
  quantile = std::min(quantile, size / 2);
  std::size_t survivors = std::min(paused_.size(), size - quantile);
  auto parents = static_cast<std::uint32_t>(std::clamp<std::size_t>(quantile, 1, survivors));
  Random random(mix(plan_.seed), static_cast<std::uint64_t>(until_));
  for (std::size_t i = survivors; i < size; ++i) {
    const Member& parent = paused_[random.below(parents)];
    pending_.push_back({0, parent.trial, allowed_perturbation(parent.at, random)});
  }
  std::vector<std::uint32_t> replaced;
  for (std::size_t i = 0; i < paused_.size(); ++i) {
    if (i < survivors) {
      pending_.push_back({paused_[i].trial});
    } else {
      replaced.push_back(paused_[i].trial);
    }
  }
  paused_.clear();
  failed_ = 0;
  missing_ = size;
  until_ += std::min(options_.perturbation_interval, options_.max_steps - until_);
  return replaced;
}

// The copy keeps its parent's values if no perturbation is allowed.
Point Population::allowed_perturbation(const Point& at, Random& random) const {
  constexpr int kMaxPerturbations = 1000;
  for (int i = 0; i < kMaxPerturbations; ++i)
    if (Point moved = perturb(at, random); plan_.space.allows(moved)) return moved;
  return at;
}

// An ordered parameter moves by a tenth of its range, or to the next value if that is farther.
Point Population::perturb(Point at, Random& random) const {
  constexpr double kShift = 0.1;
  std::vector<Dimension> dimensions = plan_.space.dimensions();
  for (std::size_t i = 0; i < at.size(); ++i) {
    if (!options_.mutates[i]) continue;
    if (random.uniform() < options_.resample_probability) {
      at[i] = random.uniform();
    } else if (dimensions[i].ordered) {
      double shift = dimensions[i].choices > 0 ? std::max(kShift, 1.0 / dimensions[i].choices) : kShift;
      at[i] = std::clamp(at[i] + (random.below(2) == 0 ? shift : -shift), 0.0, std::nextafter(1.0, 0.0));
    }
  }
  return plan_.space.settle(std::move(at), false);
}

}  // namespace troupe::sweep
