// Bayesian optimization. Each objective has a Gaussian process of the successful trials, and another process
// tells successes from failures. A suggestion maximizes the expected improvement times the probability of
// success (Gelbart, Snoek, Adams: Bayesian optimization with unknown constraints, 2014).
#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <set>

#include "actors/sweep/search/acquisition.h"
#include "actors/sweep/search/improvement.h"
#include "actors/sweep/search/warps.h"

namespace troupe::sweep {
namespace {

// These limit the trials that are used, and so the cost of a suggestion.
constexpr std::size_t kMaxBest = 100, kMaxNew = 100, kMaxRunning = 100;
constexpr std::size_t kMinResults = 3, kPromising = 3;
constexpr std::size_t kMaxSobolDimensions = 1000;

constexpr std::size_t kBranchSamples = 256;
constexpr std::ptrdiff_t kTrialsPerCoordinate = 6;  // With so many, a branch has had its chance.

// The part of a conditional space in which a coordinate is active, or inactive. Without one, it is all of it.
struct Branch {
  std::optional<std::size_t> coordinate;
  bool is_active = true;

  bool contains(const std::vector<bool>& active) const {
    return !coordinate || active[*coordinate] == is_active;
  }
};

struct Observations {
  GaussianProcess::Points succeeded, failed;
  std::vector<std::vector<double>> losses;  // Of the successful trials, for each objective.

  GaussianProcess::Points finished() const {
    GaussianProcess::Points all = succeeded;
    all.insert(all.end(), failed.begin(), failed.end());
    return all;
  }
  // Returns 1 for each success and -1 for each failure.
  Eigen::VectorXd labels() const {
    Eigen::VectorXd all = Eigen::VectorXd::Constant(std::ssize(succeeded) + std::ssize(failed), -1);
    all.head(std::ssize(succeeded)).setOnes();
    return all;
  }
};

struct Fit {
  Fit(const std::vector<Dimension>& dimensions, const Observations& known) {
    for (const std::vector<double>& losses : known.losses)
      objectives.push_back(GaussianProcess::fit(dimensions, known.succeeded, warps_of(losses)));
    if (!known.failed.empty())
      success = GaussianProcess::fit(dimensions, known.finished(), {{known.labels()}});
  }
  std::vector<GaussianProcess::Hyperparameters> objectives;
  std::optional<GaussianProcess::Hyperparameters> success;
};

class Surrogate {
 public:
  // Running trials count with their predicted losses (Ginsbourger, Le Riche, Carraro: Kriging is well-suited
  // to parallelize optimization, 2010). So do failed trials, but never as an improvement: an invented bad
  // loss would distort the process far from the failure.
  Surrogate(const std::vector<Dimension>& dimensions, const Observations& known, const Fit& fit,
            const GaussianProcess::Points& running) {
    GaussianProcess::Points counted = known.succeeded;
    counted.insert(counted.end(), running.begin(), running.end());
    std::vector<std::vector<double>> results(counted.size());
    for (std::size_t i = 0; i < known.losses.size(); ++i) {
      Eigen::VectorXd values = warps_of(known.losses[i])[fit.objectives[i].warp].values;
      GaussianProcess& process =
          objectives_.emplace_back(dimensions, known.succeeded, values, fit.objectives[i]);
      assume_predictions(process, known.failed, values.minCoeff());
      assume_predictions(process, running, -HUGE_VAL);
      // The predictions replace the reported losses, of which the best owe part of their lead to noise.
      std::vector<GaussianProcess::Estimate> estimates = process.at(counted);
      for (std::size_t k = 0; k < counted.size(); ++k) results[k].push_back(estimates[k].mean);
    }
    improvement_.emplace(std::move(results));
    if (fit.success) success_.emplace(dimensions, known.finished(), known.labels(), *fit.success);
  }

  std::vector<double> scores(const GaussianProcess::Points& points) const {
    std::vector<std::vector<GaussianProcess::Estimate>> estimates(points.size());
    for (const GaussianProcess& process : objectives_) {
      std::vector<GaussianProcess::Estimate> found = process.at(points);
      for (std::size_t k = 0; k < points.size(); ++k) estimates[k].push_back(found[k]);
    }
    std::vector<double> out(points.size());
    for (std::size_t k = 0; k < points.size(); ++k) out[k] = improvement_->log_expected(estimates[k]);
    if (!success_) return out;
    std::vector<GaussianProcess::Estimate> labels = success_->at(points);
    for (std::size_t k = 0; k < points.size(); ++k) out[k] += log_probability_of_positive(labels[k]);
    return out;
  }

 private:
  static void assume_predictions(GaussianProcess& process, const GaussianProcess::Points& at, double lowest) {
    std::vector<double> values;
    for (const GaussianProcess::Estimate& estimate : process.at(at))
      values.push_back(std::max(estimate.mean, lowest));
    process.assume(at, values);
  }

  std::vector<GaussianProcess> objectives_;
  std::optional<GaussianProcess> success_;
  std::optional<Improvement> improvement_;
};

class BayesSearcher final : public Searcher {
 public:
  BayesSearcher(std::vector<Dimension> dimensions, std::uint64_t seed, Activity activity)
      : dimensions_(std::move(dimensions)),
        activity_(std::move(activity)),
        seed_(seed),
        startup_(std::clamp<std::size_t>(2 * dimensions_.size(), 5, 10)),
        first_(dimensions_.size() <= kMaxSobolDimensions ? sobol_searcher(dimensions_.size(), seed)
                                                         : random_searcher(dimensions_.size(), seed)) {}

  bool is_sampling() const override { return trials_.size() < startup_ || !has_enough_results(); }

  std::optional<Point> suggest(std::uint32_t number) override {
    if (is_sampling() || dimensions_.empty()) return first_->suggest(number);
    Random random(seed_, number);
    if (std::optional<Point> at = activity_ ? explore_other_branch(number, random) : std::nullopt) return at;
    if (!fit_) fit_.emplace(dimensions_, to_fit_);
    return best_candidate({}, observations({}), *fit_, random);
  }

  void began(std::uint32_t number, const Point& at) override {
    if (trials_.try_emplace(number, Trial{masked(at), activity_ ? activity_(at) : std::vector<bool>()})
            .second)
      running_.insert(number);
  }

  void measured(std::uint32_t number, const std::vector<double>& losses) override {
    if (auto found = trials_.find(number); found != trials_.end()) found->second.objectives = losses;
  }

  void ended(std::uint32_t number, double loss) override {
    auto found = trials_.find(number);
    if (found == trials_.end()) return;
    Trial& trial = found->second;
    running_.erase(number);
    if (std::isfinite(trial.loss)) by_loss_.erase({trial.loss, number});
    trial.loss = loss;
    if (std::isfinite(loss)) by_loss_.emplace(loss, number);
    bool had_objectives = has_objectives_;
    if (std::isfinite(loss) && trial.objectives.empty()) has_objectives_ = false;
    std::size_t finished = trials_.size() - running_.size();
    bool is_first_failure = !std::isfinite(loss) && to_fit_.failed.empty();
    bool is_due = finished >= next_fit_ || is_first_failure || had_objectives != has_objectives_;
    if (!is_due || !has_enough_results()) return;
    // The fit uses the data known now rather than in suggest(), which a restored sweep does not repeat.
    next_fit_ = finished + std::max<std::size_t>(finished / 20, 1);
    to_fit_ = observations({});
    fit_.reset();
  }

 private:
  struct Trial {
    Point at;
    std::vector<bool> active;  // It is empty unless the space is conditional.
    double loss = NAN;         // With several objectives, the Pareto rank. It is finite for a success.
    std::vector<double> objectives = {};
  };

  bool has_enough_results() const { return by_loss_.size() >= kMinResults; }

  // Inactive coordinates get a fixed value, so that the process does not explain any loss by them.
  Point masked(Point at) const {
    std::vector<bool> active = activity_ ? activity_(at) : std::vector<bool>();
    for (std::size_t j = 0; j < active.size(); ++j)
      if (!active[j]) at[j] = 0.5;
    return at;
  }

  bool is_wanted(const Branch& branch, const Point& at) const {
    return (!branch.coordinate || branch.contains(activity_(at))) && passes(at);
  }

  Point best_candidate(const Branch& branch, const Observations& known, const Fit& fit,
                       Random& random) const {
    GaussianProcess::Points running;
    for (auto it = running_.rbegin(); it != running_.rend() && running.size() < kMaxRunning; ++it)
      if (const Trial& trial = trials_.at(*it); branch.contains(trial.active)) running.push_back(&trial.at);
    Surrogate surrogate(dimensions_, known, fit, running);
    auto score = [&](GaussianProcess::Points points) {
      std::deque<Point> copies;
      if (activity_)
        for (const Point*& at : points) at = &copies.emplace_back(masked(*at));
      return surrogate.scores(points);
    };
    Acquisition acquisition{dimensions_, score, [&](const Point& at) { return is_wanted(branch, at); },
                            promising(branch), known.finished()};
    acquisition.known.insert(acquisition.known.end(), running.begin(), running.end());
    return highest_point(acquisition, random);
  }

  // A branch whose good values are in a small region looks bad until it has been optimized by itself, and one
  // process for the whole space would never return to it. So some trials optimize the branch with the fewest
  // trials among those without the best trial: every second one at first, and later every fifth.
  std::optional<Point> explore_other_branch(std::uint32_t number, Random& random) const {
    const std::vector<bool>& best = trials_.at(by_loss_.begin()->second).active;
    std::vector<Point> samples(kBranchSamples, Point(dimensions_.size()));
    for (Point& at : samples) std::ranges::generate(at, [&] { return random.uniform(); });
    Branch chosen;
    const Point* sample = nullptr;
    std::ptrdiff_t fewest = PTRDIFF_MAX;
    for (std::size_t j = 0; j < best.size(); ++j) {
      Branch branch{j, !best[j]};
      auto count =
          std::ranges::count_if(trials_, [&](const auto& one) { return branch.contains(one.second.active); });
      auto found = std::ranges::find_if(samples, [&](const Point& at) { return is_wanted(branch, at); });
      if (count >= fewest || found == samples.end()) continue;
      chosen = branch;
      sample = &*found;
      fewest = count;
    }
    if (sample == nullptr) return {};
    bool is_young = fewest < kTrialsPerCoordinate * std::ranges::count(activity_(*sample), true);
    if (number % (is_young ? 2 : 5) != 0) return {};
    Observations known = observations(chosen);
    if (known.succeeded.size() < kMinResults) return *sample;
    return best_candidate(chosen, known, Fit(dimensions_, known), random);
  }

  // Returns the best trials, and all that tie for the first place, such as the Pareto front.
  GaussianProcess::Points promising(const Branch& branch) const {
    GaussianProcess::Points points;
    for (const auto& [loss, number] : by_loss_) {
      if (points.size() >= (loss == by_loss_.begin()->first ? kMaxBest : kPromising)) break;
      if (const Trial& trial = trials_.at(number); branch.contains(trial.active)) points.push_back(&trial.at);
    }
    return points;
  }

  // Returns the best and the newest trials.
  Observations observations(const Branch& branch) const {
    std::set<std::uint32_t> chosen;
    for (auto it = by_loss_.begin(); it != by_loss_.end() && chosen.size() < kMaxBest; ++it)
      if (branch.contains(trials_.at(it->second).active)) chosen.insert(it->second);
    std::size_t max = chosen.size() + kMaxNew;
    for (auto it = trials_.rbegin(); it != trials_.rend() && chosen.size() < max; ++it)
      if (!running_.contains(it->first) && branch.contains(it->second.active)) chosen.insert(it->first);
    Observations out;
    for (std::uint32_t number : chosen) {
      const Trial& trial = trials_.at(number);
      (std::isfinite(trial.loss) ? out.succeeded : out.failed).push_back(&trial.at);
      if (!std::isfinite(trial.loss)) continue;
      std::vector<double> losses = has_objectives_ ? trial.objectives : std::vector{trial.loss};
      out.losses.resize(losses.size());
      for (std::size_t i = 0; i < losses.size(); ++i) out.losses[i].push_back(losses[i]);
    }
    return out;
  }

  std::vector<Dimension> dimensions_;
  Activity activity_;
  std::uint64_t seed_;
  std::size_t startup_;
  std::unique_ptr<Searcher> first_;
  std::map<std::uint32_t, Trial> trials_;
  std::set<std::uint32_t> running_;
  std::set<std::pair<double, std::uint32_t>> by_loss_;  // The successful trials.
  bool has_objectives_ = true;  // All of them have several. The results of a warm start have only ranks.
  std::size_t next_fit_ = 0;
  Observations to_fit_;
  std::optional<Fit> fit_;
};

}  // namespace

std::unique_ptr<Searcher> bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed) {
  return conditional_bayes_searcher(std::move(dimensions), seed, {});
}

std::unique_ptr<Searcher> conditional_bayes_searcher(std::vector<Dimension> dimensions, std::uint64_t seed,
                                                     Activity activity) {
  return std::make_unique<BayesSearcher>(std::move(dimensions), seed, std::move(activity));
}

}  // namespace troupe::sweep
