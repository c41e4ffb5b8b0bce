#include "gcs/placement/topology.h"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::gcs {

std::string_view label_value(const Resources& node, std::string_view key) {
  for (const auto& entry : node.all()) {
    std::string_view name = entry.first;
    if (name.size() > key.size() && name[key.size()] == '=' && name.starts_with(key))
      return name.substr(key.size() + 1);
  }
  return {};
}

bool has_location(const Resources& node, const TopologyLevels& levels) {
  return std::any_of(levels.begin(), levels.end(),
                     [&](const std::string& level) { return !label_value(node, level).empty(); });
}

std::optional<std::size_t> depth_of_level(const TopologyLevels& levels, const std::string& level) {
  auto found = std::find(levels.begin(), levels.end(), level);
  if (found == levels.end()) return std::nullopt;
  return static_cast<std::size_t>(found - levels.begin()) + 1;
}

std::string location_of(const Resources& node, const TopologyLevels& levels, std::size_t depth) {
  std::string location;
  for (std::size_t i = 0; i < depth; ++i) {
    std::string_view value = label_value(node, levels[i]);
    if (!value.empty())
      location.append(location.empty() ? "" : ", ").append(levels[i]).append("=").append(value);
  }
  return location;
}

std::string domain_of(const Resources& node, const TopologyLevels& levels, const std::string& level) {
  std::optional<std::size_t> depth = depth_of_level(levels, level);
  return depth && !label_value(node, level).empty() ? location_of(node, levels, *depth) : std::string();
}

Result<void> check_topology_request(const TopologyRequest& request, const TopologyLevels& levels) {
  constexpr std::int64_t kMaxWaitMs = std::int64_t{365} * 24 * 3'600'000;
  auto refuse = [](std::string message) { return Error(ErrorKind::invalid_argument, std::move(message)); };
  for (const std::string* level : {&request.required, &request.preferred}) {
    if (level->empty() || depth_of_level(levels, *level)) continue;
    std::string allowed;
    for (const std::string& known : levels) allowed += (allowed.empty() ? "" : ", ") + known;
    return refuse(fmt::format(
        "the topology level must be one of the head's --topology-levels ({}), got \"{}\"", allowed, *level));
  }
  if (!request.preferred.empty() &&
      depth_of_level(levels, request.preferred) <= depth_of_level(levels, request.required))
    return refuse(
        fmt::format("the preferred topology level must be narrower than the required level {}, got {}",
                    request.required, request.preferred));
  if (request.wait_ms < 0 || request.wait_ms > kMaxWaitMs)
    return refuse(fmt::format("the topology wait must be from 0 to 1 year, got {}ms", request.wait_ms));
  if (request.wait_ms > 0 && request.preferred.empty())
    return refuse("a topology wait requires a preferred topology level");
  return {};
}

}  // namespace troupe::gcs
