// The bounds that a queue and its ancestors impose on every reservation. All functions are pure.
#pragma once

#include <string>

#include "gcs/queue/demand.h"

namespace troupe::gcs {

inline constexpr Time kActorGracePeriod = 10'000;  // For an actor outside of any gang.

// With 0, a value is not set.
struct QueueBounds {
  Time default_time_limit = 0;
  Time max_time_limit = 0;
  Time max_grace_period = 0;
  double default_memory_per_cpu = 0;  // In bytes.
  // The queues that have set the maximums, and one that limits memory.
  std::string time_queue, grace_queue, memory_queue;

  Time bounded_grace(Time requested) const {
    return max_grace_period > 0 && requested > max_grace_period ? max_grace_period : requested;
  }
  // Gives the default memory to a request that has none. Fails if the queue limits memory without a default.
  Result<void> complete(Resources& request) const;
};

// A queue that the tree lacks has the bounds of the default queue.
QueueBounds bounds_of(const QueueTree& tree, const std::string& queue);

// Admits the nodes to which the queue and its ancestors are bound. The same fallback applies.
NodeFilter filter_of_queue(const QueueTree& tree, const std::string& queue);

const Queue* find_queue(const QueueTree& tree, const std::string& name);  // Returns null if there is none.

}  // namespace troupe::gcs
