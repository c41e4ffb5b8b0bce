// Assigns parameters to the groups of Trainer::parameter_group().
#include <fnmatch.h>

#include <algorithm>

#include "actors/support/checked.h"
#include "troupe/detail/train_engine.h"

namespace troupe::train::detail {

std::vector<ParameterOptions> options_of_parameters(const Settings& settings,
                                                    const std::vector<std::vector<std::string>>& names) {
  std::vector<ParameterOptions> options(names.size(), {1, settings.decay});
  std::vector<bool> is_assigned(names.size());
  for (const ParameterGroup& group : settings.parameter_groups) {
    for (const std::string& pattern : group.patterns) {
      auto matches = [&](const std::string& name) {
        return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0;
      };
      bool has_match = false;
      for (std::size_t i = 0; i < names.size(); ++i) {
        if (std::ranges::none_of(names[i], matches)) continue;
        has_match = true;
        if (!is_assigned[i]) options[i] = {group.lr_scale, group.weight_decay.value_or(settings.decay)};
        is_assigned[i] = true;
      }
      if (!has_match)
        throw_invalid(
            "the pattern \"{}\" of parameter_group() must match a trainable parameter, "
            "such as \"{}\"",
            pattern, names.empty() ? "" : names[0][0]);
    }
  }
  return options;
}

}  // namespace troupe::train::detail
