// Finds the calls and one-way messages that this process has yet to deliver.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <functional>
#include <memory>
#include <vector>

#include "core/cluster/pending_messages.h"

namespace troupe {

class Lane;

// As RouteTable::hand_over(), but it also covers the outboxes of durable actors. Thread: that lane.
PendingMessages hand_over_calls(Lane& lane, const std::function<bool(ActorId)>& is_ignored);

// Answers JobClient.pendingMessages. A lane whose method is still running does not respond, and is left out
// after a short wait. Thread: the control thread.
kj::Promise<PendingMessages> hand_over_lanes(kj::Timer& timer,
                                             const std::vector<std::unique_ptr<Lane>>& lanes);

}  // namespace troupe
