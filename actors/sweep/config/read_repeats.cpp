#include "actors/sweep/config/read_repeats.h"

#include <fmt/core.h>

namespace troupe::sweep {
namespace {

constexpr std::size_t kMaxRepeats = 1000;

void add_repeated_parameter(const settings::Section& troupe, const settings::YamlNode& name,
                            const settings::YamlNode& given, Plan& to) {
  const settings::YamlNode& list = given.find("values") != nullptr ? *given.find("values") : given;
  if (name.text.empty() || list.items.empty())
    troupe.fail(
        fmt::format("repeats requires a list of values for each name, as in {{seed: [1, 2, 3]}}, got {}: {}",
                    name.text, to_json(settings::to_value(given))),
        name);
  if (to.space.has(name.text))
    troupe.fail(fmt::format("{} is under both parameters and repeats; remove it from parameters", name.text),
                name);
  if (to.repeats.size() * list.items.size() > kMaxRepeats)
    troupe.fail(fmt::format("repeats must have at most {} combinations, got {}", kMaxRepeats,
                            to.repeats.size() * list.items.size()),
                name);
  std::vector<Parameters> combinations;
  for (const Parameters& earlier : to.repeats)
    for (const settings::YamlNode& value : list.items)
      combinations.emplace_back(earlier).emplace_back(name.text, settings::to_value(value));
  to.repeats = std::move(combinations);
  Distribution constant;
  constant.values = {to.repeats.front().back().second};
  to.space.add({name.text}, std::move(constant));
}

}  // namespace

void read_repeats(const settings::Section& troupe, Plan& to) {
  const settings::YamlNode& given = troupe.node("repeats");
  if (given.kind == settings::YamlNode::Kind::map) {
    for (const auto& [name, values] : given.pairs) add_repeated_parameter(troupe, name, values, to);
  } else {
    to.repeats.resize(troupe.integer("repeats", 1, 1, kMaxRepeats));
  }
  if (!to.has_repeats()) return;
  if (to.metric.name.empty()) troupe.fail("metric is missing; repeats requires a metric to average", given);
  if (to.pbt || !to.other_metrics.empty())
    troupe.fail("repeats cannot be combined with pbt or several metrics", given);
  if (to.stopping.kind == Stopping::Kind::hyperband || to.stopping.promote)
    troupe.fail(
        "repeats cannot be combined with early stopping that pauses trials; use median, or asha without "
        "promote",
        given);
  if (to.trials % to.repeats.size() != 0)
    troupe.fail(fmt::format("run_cap (--trials) counts every repeat, so it must be a multiple of {}, got {}",
                            to.repeats.size(), to.trials),
                given);
}

}  // namespace troupe::sweep
