#include "actors/sweep/config/read_schedule.h"

#include <fmt/core.h>

#include "actors/sweep/config/read_parameters.h"

namespace troupe::sweep {

Stopping read_bands(const Section& from, int version) {
  from.expect({"type", "min_iter", "max_iter", "s", "eta", "strict"});
  (void)from.choice("type", {"hyperband"});
  Stopping out;
  out.kind = Stopping::Kind::bands;
  out.min = from.integer("min_iter", 0, 1, INT64_MAX);
  out.max = from.integer("max_iter", 0, 1, INT64_MAX);
  out.eta = from.number("eta", 3);
  if (!(out.eta > 1)) from.fail(fmt::format("eta must be > 1, got {}", out.eta), from.node("eta"));
  out.brackets = static_cast<int>(from.integer("s", 0, 1, 100));
  out.strict = from.boolean("strict", version >= 2);
  if (out.min == 0 && (out.max == 0 || out.brackets == 0))
    from.fail("early_terminate requires min_iter, or both max_iter and s");
  return out;
}

Stopping read_stopping(const Section& troupe) {
  Stopping out;
  if (!troupe.has("stopping")) return out;
  YamlNode plain = troupe.node("stopping");
  if (plain.kind == YamlNode::Kind::scalar) plain.at("type") = troupe.node("stopping");
  Section from(plain, troupe.file(), "stopping");
  std::string kind = from.choice("type", {"none", "asha", "hyperband", "median"});
  from.expect({"type", "min", "max", "eta", "promote", "min_trials"});
  if (kind == "asha") out.kind = Stopping::Kind::asha;
  if (kind == "hyperband") out.kind = Stopping::Kind::hyperband;
  if (kind == "median") out.kind = Stopping::Kind::median;
  out.min = from.integer("min", 1, 1, INT64_MAX);
  out.max = from.integer("max", 0, 1, INT64_MAX);
  out.eta = static_cast<double>(from.integer("eta", 3, 2, 1000));
  out.min_trials = static_cast<std::uint32_t>(from.integer("min_trials", out.min_trials, 1, 1'000'000));
  out.promote = from.boolean("promote", false);
  if (out.max != 0 && out.max < out.min)
    from.fail(fmt::format("max must be >= min ({}), got {}", out.min, out.max), from.node("max"));
  if (out.kind == Stopping::Kind::hyperband && out.max == 0)
    from.fail("hyperband requires max, the maximum number of steps per trial");
  return out;
}

PbtOptions read_pbt(const Section& from, const Plan& plan) {
  from.expect({"population_size", "perturbation_interval", "max_steps", "quantile_fraction",
               "resample_probability", "mutate"});
  PbtOptions out;
  if (!from.has("max_steps"))
    from.fail("pbt requires max_steps, the number of steps for which the population trains");
  out.max_steps = from.integer("max_steps", 0, 1, INT64_MAX);
  out.perturbation_interval = from.integer("perturbation_interval", 1, 1, out.max_steps);
  std::int64_t usual_size = plan.trials != 0 ? plan.trials : 8;
  out.population_size = static_cast<std::uint32_t>(from.integer("population_size", usual_size, 2, 100'000));
  out.quantile_fraction = from.number("quantile_fraction", out.quantile_fraction);
  if (!(out.quantile_fraction > 0 && out.quantile_fraction <= 0.5))
    from.fail(fmt::format("quantile_fraction must be > 0 and <= 0.5, got {}", out.quantile_fraction));
  out.resample_probability = from.number("resample_probability", out.resample_probability);
  if (!(out.resample_probability >= 0 && out.resample_probability <= 1))
    from.fail(fmt::format("resample_probability must be from 0 to 1, got {}", out.resample_probability));
  const YamlNode& names = from.node("mutate");
  if (from.has("mutate") && names.kind != YamlNode::Kind::list)
    from.fail("mutate must be a list of parameter names, such as [lr, momentum]", names);
  std::vector<bool> is_listed(plan.space.size(), !from.has("mutate"));
  for (const YamlNode& name : names.items) is_listed[find_parameter(from, name, plan.space)] = true;
  for (std::size_t i = 0; i < plan.space.size(); ++i)
    if (plan.space.varies(i)) out.mutates.push_back(is_listed[i]);
  return out;
}

}  // namespace troupe::sweep
