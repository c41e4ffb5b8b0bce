#include <algorithm>
#include <cmath>
#include <limits>

#include "actors/sweep/stopping/ranks.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {

std::vector<std::int64_t> rung_steps(const HalvingOptions& options) {
  std::int64_t max = options.max > 0 ? options.max : std::numeric_limits<std::int64_t>::max();
  std::int64_t eta = std::max<std::int64_t>(options.eta, 2);
  std::vector<std::int64_t> steps;
  for (std::int64_t step = std::max<std::int64_t>(options.min, 1); step < max; step *= eta) {
    steps.push_back(step);
    if (step > max / eta) break;
  }
  if (options.max > 0) steps.push_back(max);
  return steps;
}

namespace {

class HalvingRule final : public Rule {
 public:
  explicit HalvingRule(const HalvingOptions& options)
      : steps_(rung_steps(options)),
        max_(options.max),
        eta_(static_cast<std::size_t>(std::max<std::int64_t>(options.eta, 2))) {
    if (max_ > 0) steps_.pop_back();
    rungs_.resize(steps_.size());
  }

  std::int64_t begins(std::uint32_t) override { return max_; }

  Verdict reported(std::uint32_t trial, std::int64_t step, double loss) override {
    if (trial >= next_.size()) next_.resize(trial + 1);
    for (std::uint8_t& next = next_[trial]; next < steps_.size() && step >= steps_[next];) {
      Ranks& rung = rungs_[next++];
      if (std::isnan(loss)) return Verdict::stop;
      rung.add({loss, trial});
      rung.keep(std::max<std::size_t>(rung.size() / eta_, 1));  // The best trial always continues.
      if (loss > rung.last_of_best().first) return Verdict::stop;
    }
    return max_ > 0 && step >= max_ ? Verdict::stop : Verdict::go_on;
  }

 private:
  std::vector<std::int64_t> steps_;
  std::int64_t max_;
  std::size_t eta_;
  std::vector<Ranks> rungs_;
  std::vector<std::uint8_t> next_;  // The next rung of each trial.
};

}  // namespace

std::unique_ptr<Rule> halving_rule(const HalvingOptions& options) {
  return std::make_unique<HalvingRule>(options);
}

}  // namespace troupe::sweep
