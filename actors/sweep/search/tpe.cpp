// Tree-structured Parzen estimator (Bergstra et al.: Algorithms for hyper-parameter optimization, 2011), with
// multivariate kernels (Falkner et al.: BOHB, 2018). It samples where good trials are dense and the others
// are sparse.
#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <limits>
#include <numbers>
#include <set>
#include <unordered_map>

#include "actors/sweep/search/random.h"
#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kStartup = 10;     // The random trials before a density is estimated.
constexpr std::size_t kMaxGood = 25;     // The good trials are the best 15%, up to this number.
constexpr std::size_t kMaxOthers = 400;  // More are subsampled, so the cost of a suggestion is constant.
constexpr int kCandidates = 24;
constexpr double kWidest = 0.3;  // The maximum width of a kernel.
constexpr double kOther = 0.2;   // The probability of resampling a categorical value.

// A mixture of one equally weighted kernel per point, and a uniform kernel for regions without points.
class Density {
 public:
  Density(const std::vector<Dimension>& dimensions, std::vector<const double*> points, double narrowest,
          bool adapts)
      : dimensions_(dimensions), points_(std::move(points)), widths_(dimensions.size(), narrowest) {
    auto rows = static_cast<Eigen::Index>(points_.size());
    scaled_.resize(rows, static_cast<Eigen::Index>(widths_.size()));
    factors_ = Eigen::ArrayXf::Zero(rows);
    for (std::size_t j = 0; j < widths_.size(); ++j) {
      if (adapts) widths_[j] = std::clamp(fitting_width(j), narrowest, kWidest);
      if (dimensions_[j].choices > 0) widths_[j] = std::max(widths_[j], 0.5 / dimensions_[j].choices);
      double scale = scale_of(j);
      for (Eigen::Index i = 0; i < rows; ++i) {
        double x = points_[i][j];
        scaled_(i, static_cast<Eigen::Index>(j)) = static_cast<float>(x * scale);
        if (!is_name(j))
          factors_(i) -= static_cast<float>(std::log(inside(x, scale) / scale * std::sqrt(std::numbers::pi)));
      }
    }
  }

  Point draw(Random& random) const {
    std::uint32_t which = random.below(static_cast<std::uint32_t>(points_.size() + 1));
    Point at(widths_.size());
    for (std::size_t j = 0; j < at.size(); ++j) {
      if (which == points_.size() || (is_name(j) && random.uniform() < kOther)) {
        at[j] = random.uniform();
      } else if (is_name(j)) {
        at[j] = points_[which][j];
      } else {
        do at[j] = points_[which][j] + widths_[j] * random.normal();
        while (at[j] < 0 || at[j] >= 1);
      }
      if (double choices = dimensions_[j].choices; choices > 0)
        at[j] = (std::floor(at[j] * choices) + 0.5) / choices;
    }
    return at;
  }

  double log(const Point& x) const {
    Eigen::ArrayXf sum = factors_;
    for (std::size_t j = 0; j < x.size(); ++j) {
      auto apart = scaled_.col(static_cast<Eigen::Index>(j)) - static_cast<float>(x[j] * scale_of(j));
      if (is_name(j)) {
        double choices = dimensions_[j].choices;
        auto same = static_cast<float>(std::log(choices * (1 - kOther) + kOther));
        sum += (apart.abs() < static_cast<float>(0.5 / choices))
                   .select(Eigen::ArrayXf::Constant(sum.size(), same), std::log(static_cast<float>(kOther)));
      } else {
        sum -= apart.square();
      }
    }
    return std::log((1 + static_cast<double>(sum.exp().sum())) / static_cast<double>(points_.size() + 1));
  }

 private:
  bool is_name(std::size_t j) const { return dimensions_[j].is_categorical(); }
  double scale_of(std::size_t j) const { return is_name(j) ? 1 : 1 / (widths_[j] * std::numbers::sqrt2); }

  // Returns the share of a kernel's mass that is inside the cube.
  static double inside(double x, double scale) {
    if (std::min(x, 1 - x) * scale > 4) return 1;
    return 0.5 * (std::erf((1 - x) * scale) + std::erf(x * scale));
  }

  // Scott's rule (Multivariate density estimation, 1992).
  double fitting_width(std::size_t j) const {
    double sum = 0, squares = 0;
    for (const double* point : points_) sum += point[j], squares += point[j] * point[j];
    auto n = static_cast<double>(points_.size());
    double deviation = std::sqrt(std::max(squares / n - sum / n * (sum / n), 0.0));
    return deviation * std::pow(n, -1 / (static_cast<double>(widths_.size()) + 4));
  }

  const std::vector<Dimension>& dimensions_;
  std::vector<const double*> points_;
  std::vector<double> widths_;
  Eigen::ArrayXXf scaled_;  // The points, scaled so that a kernel is exp(-distance^2).
  Eigen::ArrayXf factors_;  // The logarithms of the kernels' heights.
};

class TpeSearcher final : public Searcher {
 public:
  TpeSearcher(std::vector<Dimension> dimensions, std::uint64_t seed)
      : dimensions_(std::move(dimensions)), seed_(seed), first_(random_searcher(dimensions_.size(), seed)) {}

  bool is_sampling() const override { return by_loss_.size() < kStartup; }

  std::optional<Point> suggest(std::uint32_t number) override {
    if (is_sampling()) return first_->suggest(number);
    Random random(seed_, number);
    std::vector<const double*> good, others;
    split(good, others);
    // Kernels narrow as trials become dense. Otherwise, the search would stall short of the optimum.
    double narrowest = 0.23 / std::cbrt(static_cast<double>(by_loss_.size()));
    Density likely(dimensions_, std::move(good), narrowest, true);
    Density unlikely(dimensions_, std::move(others), narrowest, false);
    Point best;
    double max = -HUGE_VAL;
    for (int i = 0; i < kCandidates; ++i) {
      Point at = likely.draw(random);
      double gain = likely.log(at) - unlikely.log(at);
      if (best.empty()) best = at;
      if (!(gain > max) || !passes(at)) continue;
      max = gain;
      best = std::move(at);
    }
    return best;
  }

  void began(std::uint32_t number, const Point& at) override {
    if (!indexes_.try_emplace(number, losses_.size()).second) return;
    points_.insert(points_.end(), at.begin(), at.end());
    losses_.push_back(std::nan(""));
  }

  void ended(std::uint32_t number, double loss) override {
    auto found = indexes_.find(number);
    if (found == indexes_.end()) return;
    double& known = losses_[found->second];
    if (!std::isnan(known)) by_loss_.erase({known, found->second});
    known = std::isnan(loss) ? std::numeric_limits<double>::infinity() : loss;
    by_loss_.emplace(known, found->second);
  }

 private:
  // Running trials count as bad, so that the next ones explore other regions.
  void split(std::vector<const double*>& good, std::vector<const double*>& others) const {
    std::size_t count = std::min((by_loss_.size() * 15 + 99) / 100, kMaxGood), width = dimensions_.size();
    auto end = by_loss_.begin();
    for (; good.size() < count; ++end) good.push_back(&points_[end->second * width]);
    std::size_t step = losses_.size() / kMaxOthers + 1;
    for (std::size_t i = losses_.size() % step; i < losses_.size(); i += step) {
      if (std::isnan(losses_[i]) || std::pair(losses_[i], i) >= *end) others.push_back(&points_[i * width]);
    }
  }

  std::vector<Dimension> dimensions_;
  std::uint64_t seed_;
  std::unique_ptr<Searcher> first_;
  // Maps each trial to its index in the vectors below, which are in starting order.
  std::unordered_map<std::uint32_t, std::size_t> indexes_;
  std::vector<double> points_;
  std::vector<double> losses_;                        // NaN while the trial is running.
  std::set<std::pair<double, std::size_t>> by_loss_;  // The finished trials.
};

}  // namespace

std::unique_ptr<Searcher> tpe_searcher(std::vector<Dimension> dimensions, std::uint64_t seed) {
  return std::make_unique<TpeSearcher>(std::move(dimensions), seed);
}

}  // namespace troupe::sweep
