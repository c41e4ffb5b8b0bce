#include <algorithm>
#include <queue>

#include "actors/sweep/stopping/ranks.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

class AshaRule final : public Rule {
 public:
  explicit AshaRule(const HalvingOptions& options)
      : steps_(rung_steps(options)),
        ends_(options.max > 0),
        eta_(static_cast<std::size_t>(std::max<std::int64_t>(options.eta, 2))) {
    rungs_.resize(steps_.size());
  }

  std::int64_t begins(std::uint32_t trial) override {
    if (trial >= rung_of_.size()) rung_of_.resize(trial + 1);
    rung_of_[trial] = 0;
    return steps_.front();
  }

  // A trial that restarts from its first step skips the rungs that it has already passed.
  Verdict reported(std::uint32_t trial, std::int64_t step, double loss) override {
    if (trial >= rung_of_.size()) rung_of_.resize(trial + 1);
    std::size_t at = rung_of_[trial];
    if (step < steps_[at]) return Verdict::go_on;
    if (at + 1 == steps_.size()) return ends_ ? Verdict::stop : Verdict::go_on;
    Rung& rung = rungs_[at];
    Placed placed{loss_or_worst(loss), trial};
    rung.all.add(placed);
    rung.all.keep(rung.all.size() / eta_);
    rung.waiting.push(placed);
    return Verdict::pause;
  }

  std::optional<Again> next() override {
    for (std::size_t at = rungs_.size(); at-- > 0;) {
      Rung& rung = rungs_[at];
      if (rung.waiting.empty() || !rung.all.has_best() || rung.waiting.top() > rung.all.last_of_best())
        continue;
      std::uint32_t trial = rung.waiting.top().second;
      rung.waiting.pop();
      rung_of_[trial] = static_cast<std::uint8_t>(at + 1);
      return Again{trial, steps_[at + 1]};
    }
    return {};
  }

 private:
  struct Rung {
    Ranks all;
    std::priority_queue<Placed, std::vector<Placed>, std::greater<>> waiting;  // Paused trials, best first.
  };
  std::vector<std::int64_t> steps_;
  bool ends_;  // Trials finish at the last rung.
  std::size_t eta_;
  std::vector<Rung> rungs_;
  std::vector<std::uint8_t> rung_of_;  // The rung up to which each trial runs.
};

}  // namespace

std::unique_ptr<Rule> asha_rule(const HalvingOptions& options) { return std::make_unique<AshaRule>(options); }

}  // namespace troupe::sweep
