#include "gcs/access/queue_access.h"

#include <fmt/format.h>

#include <algorithm>

#include "gcs/queue/bounds.h"

namespace troupe::gcs {
namespace {

enum class Membership : std::uint8_t { excluded, open, member };

Membership membership_of(const QueueTree& tree, const std::string& name, const std::string& user) {
  const Queue* queue = find_queue(tree, name);
  if (queue == nullptr)
    return name == kDefaultQueue && is_default_queue_closed(tree) ? Membership::excluded : Membership::open;
  Membership membership = Membership::open;
  for (; queue != nullptr; queue = find_queue(tree, queue->parent)) {
    const auto& members = queue->members;
    if (!members) continue;
    if (std::ranges::count(*members, user) == 0) return Membership::excluded;
    membership = Membership::member;
  }
  return membership;
}

std::vector<std::string> leaf_queues(const QueueTree& tree, const std::string& user, Membership min) {
  std::vector<std::string> names;
  for (const Queue& queue : tree.queues) {
    if (std::ranges::count(tree.queues, queue.name, &Queue::parent) == 0 &&
        membership_of(tree, queue.name, user) >= min)
      names.push_back(queue.name);
  }
  return names;
}

}  // namespace

bool is_default_queue_closed(const QueueTree& tree) {
  return find_queue(tree, kDefaultQueue) == nullptr &&
         std::ranges::any_of(tree.queues, [](const Queue& one) { return one.members.has_value(); });
}

Result<std::string> admit_to_queue(const QueueTree& tree, const Caller& caller, const std::string& requested,
                                   std::int32_t priority) {
  std::string name = requested;
  if (name.empty()) {
    std::vector<std::string> own = leaf_queues(tree, caller.user, Membership::member);
    if (own.empty() && !caller.is_administrator() &&
        membership_of(tree, kDefaultQueue, caller.user) == Membership::excluded)
      own = leaf_queues(tree, caller.user, Membership::open);
    name = own.empty() ? kDefaultQueue : own.front();
  }
  if (caller.is_administrator()) return name;
  if (membership_of(tree, name, caller.user) == Membership::excluded) {
    std::vector<std::string> usable = leaf_queues(tree, caller.user, Membership::open);
    return Error(ErrorKind::unauthenticated,
                 fmt::format("{} is not a member of queue {}; {}", caller.user, name,
                             usable.empty() ? "ask an administrator for a queue"
                                            : fmt::format("available queues: {}", fmt::join(usable, ", "))));
  }
  const Queue* queue = find_queue(tree, name);
  std::int32_t max_priority = queue != nullptr ? queue->max_priority : 0;
  if (priority <= max_priority) return name;
  return Error(ErrorKind::unauthenticated,
               fmt::format("priority must be at most {}, the max_priority of queue {}, got {}", max_priority,
                           name, priority));
}

}  // namespace troupe::gcs
