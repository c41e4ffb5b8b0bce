// Records cheaply whether this process's objects are lost or may be. Thread-safe.
#pragma once

#include <atomic>

#include "core/base/ids.h"

namespace troupe {

// It is set for good when the process first learns of a lost object or node.
inline constinit std::atomic<bool> has_lost_objects{false};

void note_lost_node(NodeId node);
// Returns whether the node was lost so recently that the stores are still looking for copies of its objects.
bool is_loss_undecided(NodeId node);

}  // namespace troupe
