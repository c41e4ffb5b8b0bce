#include "gcs/providers/node_command.h"

#include <algorithm>

#include "core/base/labels.h"

namespace troupe::gcs {
namespace {

// Formats the amount exactly. 10,000 units equal 1.
std::string amount(std::int64_t units) {
  std::string text = std::to_string(units / Resources::kOne);
  std::int64_t rest = units % Resources::kOne;
  if (rest == 0) return text;
  std::string digits = std::to_string(Resources::kOne + rest).substr(1);
  return text + "." + digits;
}

}  // namespace

std::vector<std::string> node_arguments(const std::string& name, const NodeType& type) {
  std::vector<std::string> all = {"node", "--name", name};
  bool has_gpus = false;
  for (const auto& [resource, units] : type.resources.all()) {
    if (resource == "cpu") {
      all.insert(all.end(), {"--cpus", amount(units)});
    } else if (resource == "gpu") {
      has_gpus = true;
      all.insert(all.end(), {"--gpus", amount(units)});
    } else if (resource == "memory") {
      all.insert(all.end(), {"--memory", std::to_string(units / Resources::kOne)});
    } else if (is_label(resource)) {
      all.insert(all.end(), {"--label", resource});
    } else {
      all.insert(all.end(), {"--resource", resource + "=" + amount(units)});
    }
  }
  if (!has_gpus) all.insert(all.end(), {"--gpus", "0"});  // Disables the detection of GPUs.
  if (auto price = type.settings.find("price"); price != type.settings.end())
    all.insert(all.end(), {"--price", price->second});
  return all;
}

int notice_of(const NodeType& type) {
  auto given = type.settings.find("notice");
  return given == type.settings.end() ? 60 : std::stoi(given->second);
}

std::string agent_grace_period(const NodeType& type) {
  int all = notice_of(type);
  return std::to_string(all - std::min(10, all / 3)) + "s";
}

}  // namespace troupe::gcs
