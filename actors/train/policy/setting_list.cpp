#include "actors/train/policy/setting_list.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

namespace troupe::train {
namespace {

template <class Enum>
std::string enum_name(Enum value, const std::array<const char*, 3>& names) {
  return names.at(static_cast<std::size_t>(value));
}

std::string describe_groups(const Settings& settings) {
  std::vector<std::string> groups;
  groups.reserve(settings.parameter_groups.size());
  for (const ParameterGroup& group : settings.parameter_groups)
    groups.push_back(fmt::format("{} (lr_scale {}, weight_decay {})", fmt::join(group.patterns, " "),
                                 group.lr_scale, group.weight_decay.value_or(settings.decay)));
  return groups.empty() ? "none" : fmt::to_string(fmt::join(groups, "; "));
}

}  // namespace

SettingList list_settings(const Settings& settings, std::uint64_t dataset_size, bool has_lr_schedule) {
  SettingList list;
  auto add = [&](const char* name, const auto& value) { list.emplace_back(name, fmt::format("{}", value)); };
  add("steps", settings.steps);
  add("epochs", settings.epochs);
  add("batch_size", settings.batch);
  add("dataset size", dataset_size);
  add("drop_last", settings.drop_last);
  add("gradient_accumulation", settings.pieces);
  add("optimizer", settings.has_second ? "adamw" : "sgd");
  add("learning rate", settings.rate);
  add("weight decay", settings.decay);
  if (settings.has_second) {
    add("betas", fmt::format("({}, {})", settings.beta1, settings.beta2));
    add("epsilon", settings.epsilon);
  } else {
    add("momentum", settings.momentum);
  }
  add("parameter groups", describe_groups(settings));
  add("schedule",
      has_lr_schedule ? "lr_schedule()" : enum_name(settings.schedule, {"constant", "linear", "cosine"}));
  add("warmup steps", settings.warm_up);
  add("min_lr", settings.min_lr);
  add("clip_grad_norm", settings.clip);
  add("rollback_on_loss_spike", settings.spike);
  add("averaging", enum_name(settings.averaging, {"deterministic", "fast", "parameter_server"}));
  if (settings.averaging != Averaging::fast) add("shards", settings.shards);
  add("ranks", settings.ranks);
  add("parallel",
      settings.parallel.divides_model() ? describe_layout(settings.parallel, settings.ranks) : "none");
  add("zero_stage", settings.zero_stage);
  add("mixed_precision", enum_name(settings.mixed_precision, {"unchanged", "bf16", "fp16"}));
  add("initial_weights", settings.initial_weights.empty() ? "none" : settings.initial_weights);
  const char* goal = settings.best_goal == MetricGoal::minimize ? "lowest " : "highest ";
  add("keep_best_checkpoint", settings.best_metric.empty() ? "none" : goal + settings.best_metric);
  return list;
}

std::vector<std::string> describe_changes(const SettingList& before, const SettingList& now) {
  std::vector<std::string> changes;
  for (const auto& [name, value] : now) {
    auto earlier = std::ranges::find(before, name, &SettingList::value_type::first);
    if (earlier != before.end() && earlier->second != value)
      changes.push_back(fmt::format("{} changed from {} to {}", name, earlier->second, value));
  }
  return changes;
}

}  // namespace troupe::train
