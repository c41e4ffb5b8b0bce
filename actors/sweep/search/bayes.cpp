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
                      kMaxNew = 100;  // trials that a suggestion looks at: its cost is bounded
constexpr std::size_t kMaxRunning = 100;
constexpr int kFirst = 400, kNear = 60, kRounds = 8, kStarts = 5;  // candidates

// The logarithm of the improvement to expect, in deviations, where the mean is `z` deviations better than the
// best. Far below it is the first term of a series: the sum would be rounded to zero.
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
    // Those that run count as if they had reached what is expected: others look elsewhere.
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
    // A new shape for each tenth more trials, from all that is known now: not when suggest() is called.
    fit_at_ = by_loss_.size() + std::max<std::size_t>(by_loss_.size() / 10, 1);
    std::tie(fit_points_, fit_values_) = known();
    shape_ = {};
  }

 private:
  struct Trial {
    Point at;
    double loss;  // NaN: it runs
  };

  // The best and the newest.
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
    normalise(losses);
    return {std::move(points), std::move(losses)};
  }

  // To mean 0 and variance 1, after a logarithm that makes little of outliers. It begins at half of the
  // distance from the best to the median: nearer, each new best would be a spike, and the search would turn
  // away from it.
  static void normalise(std::vector<double>& losses) {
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

  // Candidates everywhere, then ever nearer to the best few of them.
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
  std::set<std::pair<double, std::uint32_t>> by_loss_;  // those that ended
  std::size_t fit_at_ = 0;
  GaussianProcess::Points fit_points_;
  std::vector<double> fit_values_;
  GaussianProcess::Shape shape_;  // for them; empty: not sought yet
};

}  // namespace

std::unique_ptr<Searcher> bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed) {
  return std::make_unique<BayesSearcher>(std::move(dimensions), seed);
}

}  // namespace troupe::sweep
