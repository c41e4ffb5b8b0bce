#include "tools/troupe/cluster/location_labels.h"

#include <fmt/core.h>

#include <array>
#include <cstdlib>
#include <map>

#include "core/base/labels.h"
#include "core/os/process.h"
#include "core/text/strings.h"

namespace troupe::tools {

std::vector<std::string> location_labels_from_environment() {
  constexpr std::array kSwitchLevels = {"rack", "block", "zone"};  // From the leaf switch upward.
  std::vector<std::string> names = text::split(environment_value("SLURM_TOPOLOGY_ADDR"), '.');
  std::vector<std::string> kinds = text::split(environment_value("SLURM_TOPOLOGY_ADDR_PATTERN"), '.');
  std::map<std::string, std::string> values;
  std::size_t switches = 0;
  for (std::size_t i = std::min(names.size(), kinds.size()); i-- > 0;) {
    if (kinds[i] == "block") values["block"] = names[i];
    // A node that is connected to several switches of one level has a list such as s[1-2].
    if (kinds[i] == "switch" && switches < kSwitchLevels.size()) values[kSwitchLevels[switches++]] = names[i];
  }
  if (const char* zone = std::getenv("TROUPE_ZONE"); zone != nullptr && *zone != '\0') values["zone"] = zone;
  std::vector<std::string> labels;
  for (const auto& [level, value] : values) {
    std::string label = fmt::format("{}={}", level, value);
    if (std::string problem = fault_of_label(label); problem.empty())
      labels.push_back(label);
    else if (!value.empty())
      fmt::print(stderr, "node: ignoring a topology label from the environment: {}\n", problem);
  }
  return labels;
}

}  // namespace troupe::tools
