#include "runtime/waits/future_needs.h"

#include <algorithm>
#include <set>

#include "runtime/call/peer.h"

namespace troupe {
namespace {

// An inspection holds up the lane, so it ignores what lies beyond these bounds.
constexpr std::size_t kMaxVisitedFutures = 20'000, kMaxNeededRequests = 256, kMaxRequestTargets = 4096;

}  // namespace

bool FutureNeeds::may_end_by_itself(const CallState& future) const {
  if (&future.lane() != &lane_ || future.done()) return true;
  bool is_being_sent = future.in_flight.peer != nullptr && future.in_flight.peer->backlog() > 0;
  return future.in_flight.timer != 0 || is_being_sent;
}

const QueuedWork* FutureNeeds::queue_of(const CallState& result) {
  if (!queues_) {
    for (const QueuedWork& queue : queues_.emplace(declared_queues(lane_)))
      for (const CallState* queued : queue.results) queue_by_result_[queued] = &queue;
  }
  auto found = queue_by_result_.find(&result);
  return found == queue_by_result_.end() ? nullptr : found->second;
}

// A future that needs all of its parts also needs at least one of them.
bool FutureNeeds::add_alternatives(CallState& future, Alternatives& out) {
  const std::size_t before = out.targets.size() + out.futures.size();
  auto has_grown = [&] { return out.targets.size() + out.futures.size() > before; };
  if (future.in_flight.call != 0) {
    out.targets.push_back({WaitTarget::Kind::call, future.in_flight.target.value, future.in_flight.call});
  } else if (const auto* source = dynamic_cast<const WaitSource*>(&future)) {
    source->add_alternatives(out);
  } else {
    future.add_awaited(out.futures);
    if (!has_grown()) future.add_sources(out.futures);
  }
  return has_grown();
}

std::optional<NeededRequest> FutureNeeds::any_of(std::vector<CallState*> futures) {
  NeededRequest request{{}, futures};
  Alternatives found{{}, std::move(futures)};
  std::set<const QueuedWork*> queues;
  for (std::size_t i = 0; i < found.futures.size(); ++i) {
    CallState& future = *found.futures[i];
    if (found.futures.size() > kMaxVisitedFutures || may_end_by_itself(future)) return std::nullopt;
    request.items += future.items().value_or(0);
    if (add_alternatives(future, found)) continue;
    const QueuedWork* queue = queue_of(future);
    if (queue == nullptr || queue->workers.empty()) return std::nullopt;
    if (!queues.insert(queue).second) continue;
    for (ActorId worker : queue->workers) found.targets.push_back({WaitTarget::Kind::actor, worker.value});
  }
  if (found.targets.empty() || found.targets.size() > kMaxRequestTargets) return std::nullopt;
  std::ranges::sort(found.targets);
  request.targets = std::move(found.targets);
  return request;
}

std::vector<NeededRequest> FutureNeeds::all_of(CallState& future) {
  std::vector<NeededRequest> requests;
  std::set<const QueuedWork*> queues;  // All work in one queue waits for the same actors.
  std::vector<CallState*> needed{&future};
  for (std::size_t i = 0; i < std::min(needed.size(), kMaxVisitedFutures); ++i) {
    CallState& part = *needed[i];
    if (may_end_by_itself(part)) continue;
    const std::size_t before = needed.size();
    part.add_awaited(needed);
    if (needed.size() > before) continue;
    const QueuedWork* queue = part.in_flight.call == 0 ? queue_of(part) : nullptr;
    if (queue != nullptr && !queues.insert(queue).second) continue;
    if (auto request = any_of({&part})) requests.push_back(std::move(*request));
    if (requests.size() == kMaxNeededRequests) break;
  }
  return requests;
}

}  // namespace troupe
