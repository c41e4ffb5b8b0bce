// Decides which queues and priorities a user may use (docs/operations/security.md). Pure.
#pragma once

#include <cstdint>
#include <string>

#include "gcs/access/users.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

// Returns the queue for the caller's work, or fails with unauthenticated. An empty `requested` selects the
// first queue that has the caller as a member, or else the default queue. The scheduler reports an unknown
// queue.
Result<std::string> admit_to_queue(const QueueTree& tree, const Caller& caller, const std::string& requested,
                                   std::int32_t priority);

// If any queue has members, users cannot use a default queue that the tree does not define. It would let them
// avoid the limits of their own queues.
bool is_default_queue_closed(const QueueTree& tree);

}  // namespace troupe::gcs
