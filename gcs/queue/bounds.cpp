#include "gcs/queue/bounds.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

namespace troupe::gcs {
namespace {

// Without max_grace_period, a grace period may extend the maximum time limit by a tenth, or by this much.
constexpr Time kUsualMaxGrace = 30'000;

// Returns whether `limit` is set and stricter than `strictest`, which then becomes it.
bool tighten(Time& strictest, Time limit) {
  if (limit == 0 || (strictest != 0 && strictest <= limit)) return false;
  strictest = limit;
  return true;
}

}  // namespace

const Queue* find_queue(const QueueTree& tree, const std::string& name) {
  auto found = std::ranges::find(tree.queues, name, &Queue::name);
  return found == tree.queues.end() ? nullptr : &*found;
}

QueueBounds bounds_of(const QueueTree& tree, const std::string& queue) {
  QueueBounds bounds;
  const Queue* at = find_queue(tree, queue);
  if (at == nullptr) at = find_queue(tree, kDefaultQueue);
  for (; at != nullptr; at = find_queue(tree, at->parent)) {
    if (bounds.default_time_limit == 0) bounds.default_time_limit = at->default_time_limit;
    if (bounds.default_memory_per_cpu == 0) bounds.default_memory_per_cpu = at->default_memory_per_cpu;
    if (tighten(bounds.max_time_limit, at->max_time_limit)) bounds.time_queue = at->name;
    if (tighten(bounds.max_grace_period, at->max_grace_period)) bounds.grace_queue = at->name;
    if (at->limit.units("memory") > 0 || at->user_limit.units("memory") > 0 ||
        (!at->borrows && at->quota.units("memory") > 0))
      bounds.memory_queue = at->name;
  }
  tighten(bounds.default_time_limit, bounds.max_time_limit);
  if (bounds.max_grace_period == 0 && bounds.max_time_limit > 0) {
    bounds.max_grace_period = std::max(kUsualMaxGrace, bounds.max_time_limit / 10);
    bounds.grace_queue = bounds.time_queue;
  }
  return bounds;
}

NodeFilter filter_of_queue(const QueueTree& tree, const std::string& queue) {
  const Queue* leaf = find_queue(tree, queue);
  if (leaf == nullptr) leaf = find_queue(tree, kDefaultQueue);
  NodeFilter filter;
  for (const Queue* at = leaf; at != nullptr; at = find_queue(tree, at->parent)) {
    if (!at->nodes) continue;
    filter.queue = leaf->name;
    filter.sets.push_back(at->nodes);
  }
  return filter;
}

Result<void> QueueBounds::complete(Resources& request) const {
  if (request.units("memory") > 0) return {};
  double cpus = request.units("cpu") > 0 ? request.amount("cpu") : 1;
  if (default_memory_per_cpu > 0) return request.set("memory", std::ceil(cpus * default_memory_per_cpu));
  if (memory_queue.empty()) return {};
  return Error(ErrorKind::invalid_argument,
               fmt::format("memory must be requested, because queue {} limits it and has no "
                           "default_memory_per_cpu; got a request for {}",
                           memory_queue, request.describe()));
}

}  // namespace troupe::gcs
