#include "actors/sweep/state/choices.h"

#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

// Trials run to their end.
class NoRule final : public Rule {
  Verdict reported(std::uint32_t, std::int64_t, double) override { return Verdict::go_on; }
};

std::unique_ptr<Rule> rule_of_one_repeat(const Plan& plan) {
  const Stopping& asked = plan.stopping;
  auto eta = static_cast<std::int64_t>(asked.eta);
  switch (asked.kind) {
    case Stopping::Kind::none:
      return std::make_unique<NoRule>();
    case Stopping::Kind::bands:
      return bands_rule({asked.min, asked.max, asked.brackets, asked.eta, asked.strict});
    case Stopping::Kind::asha: {
      HalvingOptions options{asked.min, asked.max, eta};
      return asked.promote ? asha_rule(options) : halving_rule(options);
    }
    case Stopping::Kind::hyperband:
      return hyperband_rule({asked.min, asked.max, eta});
    case Stopping::Kind::median:
      return median_rule({.startup = asked.min_trials,
                          .warmup = asked.min - 1,
                          .min = plan.is_tuner ? asked.min_trials : 1,
                          .fills_gaps = plan.is_tuner});
  }
  return std::make_unique<NoRule>();
}

// Compares a trial only with the same repeat of the other points, because one fold or seed may be harder than
// another. The rule must not pause trials.
class RuleForEachRepeat final : public Rule {
 public:
  explicit RuleForEachRepeat(const Plan& plan) : plan_(plan) {
    while (rules_.size() < plan.repeats.size()) rules_.push_back(rule_of_one_repeat(plan));
  }
  std::int64_t begins(std::uint32_t trial) override { return rule_of(trial).begins(plan_.point_of(trial)); }
  Verdict reported(std::uint32_t trial, std::int64_t step, double loss) override {
    return rule_of(trial).reported(plan_.point_of(trial), step, loss);
  }
  void ended(std::uint32_t trial) override { rule_of(trial).ended(plan_.point_of(trial)); }
  void failed(std::uint32_t trial) override { rule_of(trial).failed(plan_.point_of(trial)); }

 private:
  Rule& rule_of(std::uint32_t trial) { return *rules_[plan_.repeat_of(trial)]; }

  const Plan& plan_;
  std::vector<std::unique_ptr<Rule>> rules_;
};

}  // namespace

bool learns(const Plan& plan) {
  return plan.searcher != "grid" && plan.searcher != "random" && plan.searcher != "sobol";
}

std::unique_ptr<Searcher> make_searcher(const Plan& plan) {
  auto dimensions = plan.space.dimensions();
  if (plan.searcher == "sobol") return sobol_searcher(dimensions.size(), plan.seed);
  if (plan.searcher == "tpe") return tpe_searcher(std::move(dimensions), plan.seed);
  if (plan.searcher == "bayes" && plan.space.has_conditions())
    return conditional_bayes_searcher(std::move(dimensions), plan.seed,
                                      std::bind_front(&Space::active_coordinates, &plan.space));
  if (plan.searcher == "bayes") return bayes_searcher(std::move(dimensions), plan.seed);
  if (plan.searcher == "cma-es") return cma_es_searcher(std::move(dimensions), plan.seed);
  return random_searcher(dimensions.size(), plan.seed);
}

std::unique_ptr<Rule> make_rule(const Plan& plan) {
  return plan.has_repeats() ? std::make_unique<RuleForEachRepeat>(plan) : rule_of_one_repeat(plan);
}

}  // namespace troupe::sweep
