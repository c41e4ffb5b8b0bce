// Follows a future through its continuations and combinations, down to the calls and requests that it needs.
//
// Owner: one inspection of a lane. It requires the lane's lock, and its results are valid while that is held.
#pragma once

#include <optional>
#include <unordered_map>
#include <vector>

#include "runtime/waits/declared_waits.h"

namespace troupe {

// A request, and the futures that must be canceled to fail it.
struct NeededRequest {
  std::vector<WaitTarget> targets;
  std::vector<CallState*> futures;
  std::uint64_t items = 0;  // How many items its streams have received.
};

class FutureNeeds {
 public:
  explicit FutureNeeds(const Lane& lane) : lane_(lane) {}

  // Returns requests that are all needed. It omits those that may be satisfied without any other work.
  std::vector<NeededRequest> all_of(CallState& future);
  // Returns nothing if one of the futures may become ready without any other work.
  std::optional<NeededRequest> any_of(std::vector<CallState*> futures);

 private:
  bool may_end_by_itself(const CallState& future) const;
  bool add_alternatives(CallState& future, Alternatives& out);  // Returns whether there are any.
  const QueuedWork* queue_of(const CallState& result);

  const Lane& lane_;
  std::optional<std::vector<QueuedWork>> queues_;
  std::unordered_map<const CallState*, const QueuedWork*> queue_by_result_;
};

}  // namespace troupe
