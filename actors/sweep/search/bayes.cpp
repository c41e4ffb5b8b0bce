// Expected improvement over a Gaussian process (Jones, Schonlau, Welch: Efficient global optimization, 1998).
#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <numbers>
#include <set>

#include "actors/sweep/search/gaussian.h"
#include "actors/sweep/search/random.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kMaxBest = 100,
                      kMaxNew = 100;  // These limit the trials used, and so a suggestion's cost.
constexpr std::size_t kMaxRunning = 100;
constexpr int kFirst = 400, kNear = 60, kRounds = 8, kStarts = 5;  // For the candidate search.

// Returns the logarithm of the expected improvement, in standard deviations, for a mean that is `z` of them
// better than the best. For very low `z`, it uses a series' first term, because the sum would round to zero.
double log_gain(double z) {
  double density = -0.5 * z * z - 0.5 * std::log(2 * std::numbers::pi);
  if (z < -6) return density - 2 * std::log(-z);
  return std::log(std::exp(density) + z * 0.5 * std::erfc(-z / std::numbers::sqrt2));
}

class BayesSearcher final : public Searcher {
 public:
  BayesSearcher(std::vector<Dimension> dimensions, std::uint64_t seed)
      : dimensions_(std::move(dimensions)),
        seed_(seed),
        startup_(std::min<std::size_t>(2 * dimensions_.size() + 2, 20)),
        first_(random_searcher(dimensions_.size(), seed)) {}

  std::optional<Point> suggest(std::uint32_t number) override {
    if (by_loss_.size() < startup_ || !std::isfinite(by_loss_.begin()->first)) return first_->suggest(number);
    Random random(seed_, number);
    auto [points, values] = known();
    if (shape_.lengths.empty()) shape_ = GaussianProcess::likeliest(dimensions_, fit_points_, fit_values_);
    GaussianProcess process(dimensions_, points, values, shape_);
    double best = *std::min_element(values.begin(), values.end());
    // Running trials count with their predicted losses, so that new trials explore other regions.
    GaussianProcess::Points running;
    for (auto it = running_.rbegin(); it != running_.rend() && running.size() < kMaxRunning; ++it) {
      running.push_back(&trials_.at(*it).at);
    }
    if (running.empty()) return search(process, best, points, random);
    for (auto [mean, deviation] : process.at(running)) values.push_back(mean);
    points.insert(points.end(), running.begin(), running.end());
    return search(GaussianProcess(dimensions_, points, values, shape_), best, points, random);
  }

  void began(std::uint32_t number, const Point& at) override {
    if (trials_.try_emplace(number, Trial{at, std::nan("")}).second) running_.insert(number);
  }

  void ended(std::uint32_t number, double loss) override {
    auto found = trials_.find(number);
    if (found == trials_.end()) return;
    running_.erase(number);
    if (!std::isnan(found->second.loss)) by_loss_.erase({found->second.loss, number});
    found->second.loss = std::isnan(loss) ? std::numeric_limits<double>::infinity() : loss;
    by_loss_.emplace(found->second.loss, number);
    if (by_loss_.size() < startup_ || by_loss_.size() < fit_at_ || !std::isfinite(by_loss_.begin()->first))
      return;
    // The kernel is refitted for every 10% more trials, from the data known now rather than in suggest().
    fit_at_ = by_loss_.size() + std::max<std::size_t>(by_loss_.size() / 10, 1);
    std::tie(fit_points_, fit_values_) = known();
    shape_ = {};
  }

 private:
  struct Trial {
    Point at;
    double loss;  // NaN while the trial is running.
  };

  // Returns the best and the newest trials.
  std::pair<GaussianProcess::Points, std::vector<double>> known() const {
    std::set<std::uint32_t> chosen;
    for (auto it = by_loss_.begin(); it != by_loss_.end() && chosen.size() < kMaxBest; ++it)
      chosen.insert(it->second);
    std::size_t max = chosen.size() + kMaxNew;
    for (auto it = trials_.rbegin(); it != trials_.rend() && chosen.size() < max; ++it) {
      if (!std::isnan(it->second.loss)) chosen.insert(it->first);
    }
    GaussianProcess::Points points;
    std::vector<double> losses;
    for (std::uint32_t number : chosen) {
      const Trial& trial = trials_.at(number);
      points.push_back(&trial.at);
      losses.push_back(trial.loss);
    }
    normalize(losses);
    return {std::move(points), std::move(losses)};
  }

  // Scales to mean 0 and variance 1, after a logarithm that dampens outliers. Its offset is half the distance
  // from the best loss to the median. With a smaller one, each new best would be a spike that the search
  // avoids.
  static void normalize(std::vector<double>& losses) {
    std::vector<double> sorted = losses;
    std::sort(sorted.begin(), sorted.end());
    double best = sorted.front(), middle = sorted[sorted.size() / 2];
    double unit = std::isfinite(middle) && middle > best ? middle - best : 1;
    double sum = 0, squares = 0;
    for (double& one : losses) {
      one = std::log(std::min((one - best) / unit, 1e6) + 0.5);
      sum += one, squares += one * one;
    }
    auto n = static_cast<double>(losses.size());
    double mean = sum / n, deviation = std::sqrt(std::max(squares / n - mean * mean, 1e-12));
    for (double& one : losses) one = (one - mean) / deviation;
  }

  void settle(Point& at) const {
    for (std::size_t j = 0; j < at.size(); ++j) {
      std::uint32_t choices = dimensions_[j].choices;
      at[j] = std::clamp(at[j], 0.0, std::nextafter(1.0, 0.0));
      if (choices > 0) at[j] = (std::floor(at[j] * choices) + 0.5) / choices;
    }
  }

  // Samples candidates from the entire cube, and then ever closer to the best few.
  Point search(const GaussianProcess& process, double best, const GaussianProcess::Points& known,
               Random& random) const {
    std::vector<std::pair<double, Point>> found;
    std::vector<Point> candidates(kFirst, Point(dimensions_.size()));
    for (Point& at : candidates) {
      for (double& one : at) one = random.uniform();
    }
    for (const Point* at : known) candidates.push_back(*at);
    double width = 0.1;
    for (int round = 0;; ++round, width *= 0.5) {
      GaussianProcess::Points points;
      for (Point& at : candidates) {
        settle(at);
        points.push_back(&at);
      }
      auto estimates = process.at(points);
      for (std::size_t i = 0; i < points.size(); ++i) {
        auto [mean, deviation] = estimates[i];
        found.emplace_back(std::log(deviation) + log_gain((best - mean) / deviation),
                           std::move(candidates[i]));
      }
      std::stable_sort(found.begin(), found.end(),
                       [](const auto& a, const auto& b) { return a.first > b.first; });
      found.resize(kStarts);
      if (round == kRounds) return found.front().second;
      candidates.clear();
      for (const auto& [gain, at] : found) {
        for (int i = 0; i < kNear; ++i) {
          Point& near = candidates.emplace_back(at);
          for (std::size_t j = 0; j < near.size(); ++j) {
            bool is_name = dimensions_[j].choices > 0 && !dimensions_[j].ordered;
            if (is_name && random.below(4) == 0) near[j] = random.uniform();
            if (!is_name && random.below(2) == 0) near[j] += width * random.normal();
          }
        }
      }
    }
  }

  std::vector<Dimension> dimensions_;
  std::uint64_t seed_;
  std::size_t startup_;
  std::unique_ptr<Searcher> first_;
  std::map<std::uint32_t, Trial> trials_;
  std::set<std::uint32_t> running_;
  std::set<std::pair<double, std::uint32_t>> by_loss_;  // The finished trials.
  std::size_t fit_at_ = 0;
  GaussianProcess::Points fit_points_;
  std::vector<double> fit_values_;
  GaussianProcess::Shape shape_;  // It is empty until it has been fitted.
};

}  // namespace

std::unique_ptr<Searcher> bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed) {
  return std::make_unique<BayesSearcher>(std::move(dimensions), seed);
}

}  // namespace troupe::sweep
