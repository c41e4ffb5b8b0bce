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
    for (const auto& [step, loss] : found->second.curve) {
      Step& at = steps_[step];
      ++at.trials;
      if (std::isnan(loss)) continue;
      at.losses.add({loss, number});
      at.losses.keep((at.losses.size() + 1) / 2);
    }
    running_.erase(found);
  }
  void failed(std::uint32_t number) override { running_.erase(number); }

 private:
  struct Trial {
    std::vector<std::pair<std::int64_t, double>> curve;
    double best = std::numeric_limits<double>::quiet_NaN();
  };
  struct Step {
    std::uint32_t trials = 0;
    Ranks losses;
  };

  bool is_worse(double best, std::int64_t step) const {
    if (std::isnan(best)) return true;
    auto found = steps_.find(step);
    if (found == steps_.end() || found->second.trials < options_.min || !found->second.losses.has_best())
      return false;
    const Ranks& losses = found->second.losses;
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
};

}  // namespace

std::unique_ptr<Rule> median_rule(const MedianOptions& options) {
  return std::make_unique<MedianRule>(options);
}

}  // namespace troupe::sweep
