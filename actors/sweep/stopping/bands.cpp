#include <algorithm>
#include <limits>

#include "actors/sweep/stopping/ranks.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {

std::vector<std::int64_t> band_steps(const BandsOptions& options) {
  std::vector<std::int64_t> steps;
  double eta = std::max(options.eta, 1.0);
  if (options.max_iter > 0) {
    double band = static_cast<double>(options.max_iter);
    for (int i = 0; i < options.s && (band /= eta) >= 1; ++i)
      steps.push_back(static_cast<std::int64_t>(band));
    std::reverse(steps.begin(), steps.end());
  } else {
    double band = static_cast<double>(std::max<std::int64_t>(options.min_iter, 1));
    for (int i = 0; i < 100 && band < 0x1p53; ++i, band *= eta)
      steps.push_back(static_cast<std::int64_t>(band));
  }
  steps.erase(std::unique(steps.begin(), steps.end()), steps.end());
  return steps;
}

namespace {

class BandsRule final : public Rule {
 public:
  explicit BandsRule(const BandsOptions& options)
      : steps_(band_steps(options)), share_(1 / std::max(options.eta, 1.0)), strict_(options.strict) {
    bands_.resize(steps_.size());
  }

  Verdict reported(std::uint32_t number, std::int64_t step, double loss) override {
    if (number >= trials_.size()) trials_.resize(number + 1);
    Trial& trial = trials_[number];
    loss = loss_or_worst(loss);
    trial.best = std::min(trial.best, loss);
    Verdict verdict = Verdict::go_on;
    for (; trial.band < steps_.size() && step >= steps_[trial.band]; ++trial.band) {
      Ranks& band = bands_[trial.band];
      band.add({loss, number});
      band.keep(static_cast<std::size_t>(share_ * static_cast<double>(band.size())) + 1);
      if ((strict_ ? loss : trial.best) > band.last_of_best().first) verdict = Verdict::stop;
    }
    return verdict;
  }

 private:
  struct Trial {
    double best = std::numeric_limits<double>::infinity();
    std::uint32_t band = 0;  // The next band that the trial reaches.
  };
  std::vector<std::int64_t> steps_;
  double share_;
  bool strict_;
  std::vector<Ranks> bands_;
  std::vector<Trial> trials_;
};

}  // namespace

std::unique_ptr<Rule> bands_rule(const BandsOptions& options) { return std::make_unique<BandsRule>(options); }

}  // namespace troupe::sweep
