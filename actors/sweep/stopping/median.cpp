#include <algorithm>
#include <cmath>
#include <limits>
#include <unordered_map>

#include "actors/sweep/stopping/ranks.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

class MedianRule final : public Rule {
 public:
  explicit MedianRule(const MedianOptions& options) : options_(options) {
    options_.interval = std::max<std::int64_t>(options_.interval, 1);
    options_.startup = std::max(options_.startup, 1u);
  }

  // The previously reported step decides whether a check is due, so that skipped steps do not skip a check.
  Verdict reported(std::uint32_t number, std::int64_t step, double loss) override {
    Trial& trial = running_[number];
    if (!trial.curve.empty() && step <= trial.curve.back().first) return Verdict::go_on;  // It has restarted.
    std::int64_t before = trial.curve.empty() ? -1 : trial.curve.back().first;
    trial.curve.emplace_back(step, loss);
    trial.best = std::fmin(trial.best, loss);
    if (ended_ < options_.startup || step < options_.warmup) return Verdict::go_on;
    std::int64_t due = (step - options_.warmup) / options_.interval * options_.interval + options_.warmup;
    if (before >= due || !is_worse(trial.best, step)) return Verdict::go_on;
    running_.erase(number);
    return Verdict::stop;
  }

  void ended(std::uint32_t number) override {
    ++ended_;
    auto found = running_.find(number);
    if (found == running_.end()) return;
    if (options_.fills_gaps) {
      curves_.push_back(std::move(found->second.curve));
    } else {
      for (const auto& [step, loss] : found->second.curve) steps_[step].add(number, loss);
    }
    running_.erase(found);
  }
  void failed(std::uint32_t number) override { running_.erase(number); }

 private:
  using Curve = std::vector<std::pair<std::int64_t, double>>;
  struct Trial {
    Curve curve;
    double best = std::numeric_limits<double>::quiet_NaN();
  };
  struct Step {
    std::uint32_t trials = 0;
    Ranks losses;

    void add(std::uint32_t number, double loss) {
      ++trials;
      if (std::isnan(loss)) return;
      losses.add({loss, number});
      losses.keep((losses.size() + 1) / 2);
    }
  };

  bool is_worse(double best, std::int64_t step) const {
    if (std::isnan(best)) return true;
    Step filled;
    for (const Curve& curve : curves_) {
      auto later = std::ranges::upper_bound(curve, step, {}, &Curve::value_type::first);
      if (later != curve.begin() && curve.back().first >= step)
        filled.add(filled.trials, (later - 1)->second);
    }
    auto found = steps_.find(step);
    const auto& [trials, losses] = found == steps_.end() ? filled : found->second;
    if (trials < options_.min || !losses.has_best()) return false;
    double median = losses.last_of_best().first;
    if (losses.size() % 2 == 0) {
      double above = losses.first_of_rest().first;
      median = above - (above - median) * 0.5;  // It rounds as NumPy does.
    }
    return best > median;
  }

  MedianOptions options_;
  std::uint32_t ended_ = 0;
  std::unordered_map<std::uint32_t, Trial> running_;
  std::unordered_map<std::int64_t, Step> steps_;
  std::vector<Curve> curves_;  // With `fills_gaps`, it replaces `steps_`.
};

}  // namespace

std::unique_ptr<Rule> median_rule(const MedianOptions& options) {
  return std::make_unique<MedianRule>(options);
}

}  // namespace troupe::sweep
