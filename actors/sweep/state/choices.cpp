#include "actors/sweep/state/choices.h"

#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

// Trials run to their end.
class NoRule final : public Rule {
  Verdict reported(std::uint32_t, std::int64_t, double) override { return Verdict::go_on; }
};

}  // namespace

bool learns(const Plan& plan) {
  return plan.searcher != "grid" && plan.searcher != "random" && plan.searcher != "sobol";
}

std::unique_ptr<Searcher> make_searcher(const Plan& plan) {
  auto dimensions = plan.space.dimensions();
  if (plan.searcher == "sobol") return sobol_searcher(dimensions.size(), plan.seed);
  if (plan.searcher == "tpe") return tpe_searcher(std::move(dimensions), plan.seed);
  if (plan.searcher == "bayes") return bayes_searcher(std::move(dimensions), plan.seed);
  if (plan.searcher == "cma-es") return cma_es_searcher(std::move(dimensions), plan.seed);
  return random_searcher(dimensions.size(), plan.seed);
}

std::unique_ptr<Rule> make_rule(const Plan& plan) {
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
      return median_rule({.warmup = asked.min - 1});
  }
  return std::make_unique<NoRule>();
}

}  // namespace troupe::sweep
