// Finds the calls and one-way messages that this process has yet to deliver.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "core/cluster/pending_messages.h"

namespace troupe {

class Lane;

// Covers the messages whose call numbers are below `end`. Thread: that lane.
PendingMessages pending_messages_of(Lane& lane, std::uint64_t end);

// Lets the calls that the lane has sent run after this process has exited, and adds the receivers of its
// other calls to `pending`. Returns an amount that falls while those receivers make progress. Thread: that
// lane.
std::size_t hand_over_calls(Lane& lane, std::uint64_t end, const std::function<bool(ActorId)>& is_ignored,
                            PendingMessages& pending);

// Answers JobClient.pendingMessages. Owner: the ControlPlane's client. Thread: the control thread.
class MessageInspector {
 public:
  MessageInspector(kj::Timer& timer, const std::vector<std::unique_ptr<Lane>>& lanes)
      : timer_(timer), lanes_(lanes), ends_(std::make_shared<std::vector<std::uint64_t>>(lanes.size())) {}

  // A lane whose method is still running does not respond, and is left out after a short wait.
  kj::Promise<PendingMessages> report();

 private:
  kj::Timer& timer_;
  const std::vector<std::unique_ptr<Lane>>& lanes_;
  // Each lane sets its entry at the first report, so that an actor that keeps sending cannot delay the exit.
  std::shared_ptr<std::vector<std::uint64_t>> ends_;
};

}  // namespace troupe
