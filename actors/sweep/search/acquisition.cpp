#include "actors/sweep/search/acquisition.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "actors/sweep/search/ascent.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kUniformSamples = 512, kNearSamples = 128;
constexpr std::size_t kStarts = 3;  // For each kind of sample.
constexpr int kMaxAlternations = 3;
constexpr double kResolution = 1e-4;  // Points that are this close in every coordinate repeat each other.
constexpr double kLastCoordinate = 1 - 0x1p-53;

struct Scored {
  double score;
  Point at;
};

double settled(const Dimension& dimension, double coordinate) {
  coordinate = std::clamp(coordinate, 0.0, kLastCoordinate);
  if (dimension.choices == 0) return coordinate;
  return (std::floor(coordinate * dimension.choices) + 0.5) / dimension.choices;
}

std::vector<double> scores_of(const Acquisition& acquisition, const std::vector<Point>& points) {
  GaussianProcess::Points pointers;
  pointers.reserve(points.size());
  for (const Point& at : points) pointers.push_back(&at);
  return acquisition.score(pointers);
}

bool is_acceptable(const Acquisition& acquisition, const Point& at) {
  auto is_repeated = [&](const Point* known) {
    return std::ranges::equal(*known, at, [](double a, double b) { return std::abs(a - b) < kResolution; });
  };
  return std::ranges::none_of(acquisition.known, is_repeated) && acquisition.passes(at);
}

// Returns up to `count` acceptable points, the best first.
std::vector<Scored> best_of(const Acquisition& acquisition, std::vector<Point> points, std::size_t count) {
  std::vector<double> scores = scores_of(acquisition, points);
  std::vector<Scored> all;
  for (std::size_t i = 0; i < points.size(); ++i)
    if (!std::isnan(scores[i])) all.push_back({scores[i], std::move(points[i])});
  std::ranges::stable_sort(all, std::greater<>(), &Scored::score);
  std::vector<Scored> best;
  for (Scored& one : all) {
    if (best.size() == count) break;
    if ((best.empty() || one.at != best.back().at) && is_acceptable(acquisition, one.at))
      best.push_back(std::move(one));
  }
  return best;
}

// Replaces `best` and returns true if one of the points is better.
bool improve(const Acquisition& acquisition, std::vector<Point> points, Scored& best) {
  std::vector<Scored> found = best_of(acquisition, std::move(points), 1);
  if (found.empty() || found.front().score <= best.score) return false;
  best = std::move(found.front());
  return true;
}

// The distances range from a third of the cube to a thousandth.
Point sample_near(const Acquisition& acquisition, Random& random) {
  Point at = *acquisition.promising[random.below(static_cast<std::uint32_t>(acquisition.promising.size()))];
  double width = 0.3 * std::pow(0.003, random.uniform());
  for (std::size_t j = 0; j < at.size(); ++j) {
    const Dimension& dimension = acquisition.dimensions[j];
    if (!dimension.is_categorical()) {
      at[j] = settled(dimension, at[j] + width * random.normal());
    } else if (random.uniform() < width) {
      at[j] = settled(dimension, random.uniform());
    }
  }
  return at;
}

Point ascend_continuous(const Acquisition& acquisition, Point at) {
  constexpr double kDifference = 1e-6;
  std::vector<std::size_t> free;
  for (std::size_t j = 0; j < at.size(); ++j)
    if (acquisition.dimensions[j].choices == 0) free.push_back(j);
  auto size = std::ssize(free);
  auto move_to = [&](const Eigen::VectorXd& coordinates) {
    for (Eigen::Index i = 0; i < size; ++i) at[free[i]] = coordinates(i);
  };
  auto slope_at = [&](const Eigen::VectorXd& coordinates) {
    move_to(coordinates);
    Slope slope{-HUGE_VAL, Eigen::VectorXd(size)};
    if (!acquisition.passes(at)) return slope;
    std::vector<Point> points(free.size() + 1, at);
    for (Eigen::Index i = 0; i < size; ++i) points[i][free[i]] += kDifference;
    std::vector<double> scores = scores_of(acquisition, points);
    slope.value = scores.back();
    for (Eigen::Index i = 0; i < size; ++i) slope.gradient(i) = (scores[i] - slope.value) / kDifference;
    return slope;
  };
  Eigen::VectorXd coordinates(size);
  for (Eigen::Index i = 0; i < size; ++i) coordinates(i) = at[free[i]];
  ascend(slope_at,
         {.lower = Eigen::VectorXd::Zero(size),
          .upper = Eigen::VectorXd::Constant(size, kLastCoordinate),
          .first_step = 0.05,
          .tolerance = 1e-3},
         coordinates);
  move_to(coordinates);
  return at;
}

// Returns the points that differ in coordinate j: by 1 to 8 values, and then by ever more.
std::vector<Point> other_values(const Dimension& dimension, const Point& at, std::size_t j) {
  std::vector<Point> points;
  for (std::uint32_t offset = 1; offset < dimension.choices; offset += std::max(offset / 4, 1U)) {
    for (double sign : {-1, 1}) {
      double coordinate = at[j] + sign * offset / dimension.choices;
      if (coordinate > 0 && coordinate < 1) points.emplace_back(at)[j] = settled(dimension, coordinate);
    }
  }
  return points;
}

Scored climb(const Acquisition& acquisition, Scored best) {
  bool has_moved = true;
  for (int round = 0; round < kMaxAlternations && std::exchange(has_moved, false); ++round) {
    improve(acquisition, {ascend_continuous(acquisition, best.at)}, best);
    for (std::size_t j = 0; j < best.at.size(); ++j)
      if (improve(acquisition, other_values(acquisition.dimensions[j], best.at, j), best)) has_moved = true;
  }
  return best;
}

}  // namespace

Point highest_point(const Acquisition& acquisition, Random& random) {
  std::vector<Point> uniform(kUniformSamples);
  for (Point& at : uniform)
    for (const Dimension& dimension : acquisition.dimensions)
      at.push_back(settled(dimension, random.uniform()));
  std::vector<Point> near(kNearSamples);
  for (Point& at : near) at = sample_near(acquisition, random);
  Scored best{-HUGE_VAL, near.front()};
  for (std::vector<Point>* samples : {&uniform, &near}) {
    for (Scored& start : best_of(acquisition, std::move(*samples), kStarts))
      if (Scored top = climb(acquisition, std::move(start)); top.score > best.score) best = std::move(top);
  }
  return best.at;
}

}  // namespace troupe::sweep
