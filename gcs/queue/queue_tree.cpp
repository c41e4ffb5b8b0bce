#include <fmt/core.h>

#include <cmath>
#include <map>
#include <set>

#include "gcs/queue/demand.h"

namespace troupe::gcs {
namespace {

Error wrong(const std::string& queue, const std::string& what) {
  return {ErrorKind::invalid_argument, "queue " + queue + ": " + what};
}

}  // namespace

Result<void> check_queues(const QueueTree& tree) {
  std::map<std::string, const Queue*> by_name;
  for (const Queue& queue : tree.queues) {
    if (queue.name.empty()) return Error(ErrorKind::invalid_argument, "a queue needs a name");
    if (!by_name.emplace(queue.name, &queue).second)
      return wrong(queue.name, "the name is used more than once");
    if (!std::isfinite(queue.weight) || queue.weight <= 0)
      return wrong(queue.name, fmt::format("weight must be finite and > 0, got {}", queue.weight));
  }
  for (const Queue& queue : tree.queues) {
    std::set<std::string> seen{queue.name};
    for (std::string above = queue.parent; !above.empty(); above = by_name.at(above)->parent) {
      if (by_name.count(above) == 0)
        return wrong(queue.name, fmt::format("parent queue {} not found", above));
      if (!seen.insert(above).second) return wrong(queue.name, "it is its own ancestor");
    }
    if (queue.parent == kDefaultQueue) return wrong(queue.name, "the default queue cannot have child queues");
    if (queue.default_time_limit < 0 || queue.max_time_limit < 0 || queue.max_grace_period < 0)
      return wrong(queue.name, "its time limits must not be negative");
    if (!std::isfinite(queue.default_memory_per_cpu) || queue.default_memory_per_cpu < 0)
      return wrong(queue.name, fmt::format("default_memory_per_cpu must be finite and >= 0, got {}",
                                           queue.default_memory_per_cpu));
    if (queue.max_time_limit > 0 && queue.default_time_limit > queue.max_time_limit)
      return wrong(queue.name, "default_time_limit exceeds max_time_limit");
    for (const std::string& name : queue.forbidden) {
      if (queue.quota.units(name) > 0)
        return wrong(queue.name, fmt::format("the quota of {} exceeds the limit", name));
    }
    for (const auto& [name, max] : queue.limit.all()) {
      if (queue.quota.units(name) > max)
        return wrong(queue.name, fmt::format("the quota of {} exceeds the limit", name));
    }
  }
  return {};
}

}  // namespace troupe::gcs
