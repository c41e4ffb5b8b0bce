// The part of WorkerPool that repeats the earlier broadcasts on a new member.
#include <fmt/core.h>

#include <algorithm>

#include "actors/api/internal/one_shot_timer.h"
#include "actors/api/workers/worker_pool.h"
#include "core/base/log.h"

namespace troupe::detail {

void WorkerPool::replay_broadcasts(const std::shared_ptr<PoolWorker>& member) {
  broadcast_log_.update();
  for (auto [method, count] : broadcast_log_.dropped()) {
    log(Level::warning,
        fmt::format("the new actor {} of {} misses {} earlier calls of {}, which exceed what call_all() "
                    "keeps; if the last call is enough, use broadcast<…>(BroadcastReplay::latest, …)",
                    to_string(member->id), trade_.what, count, trade_.table->methods[method].name));
  }
  for (const RecordedBroadcast& broadcast : broadcast_log_.calls()) {
    const Writer& arguments = broadcast.arguments;
    auto call = std::make_unique<QueuedCall>();
    call->request.method = broadcast.method;
    call->args.assign(arguments.bytes().begin(), arguments.bytes().end());
    if (arguments.has_attachments())
      call->attachments = std::make_unique<Attachments>(*arguments.attachments());
    call->state = broadcast.make_state(lane_);
    member->replays.push_back({std::move(call), broadcast.results.empty()});
  }
  continue_replay(member);
}

// A call counts as a ping, so the member gets no pieces until all have succeeded. A concurrent member gets
// one call at a time, because they could otherwise finish in another order. There, a broadcast that is still
// running on the other members is only started, because it may be waiting for later calls.
void WorkerPool::continue_replay(const std::shared_ptr<PoolWorker>& member) {
  while (!member->replays.empty() && !member->awaits_replay && !member->is_removed) {
    PoolWorker::Replay replay = std::move(member->replays.front());
    member->replays.pop_front();
    bool is_concurrent = trade_.table->concurrency > 1;
    if (replay.has_succeeded || !is_concurrent) {
      ++member->pings;
      member->awaits_replay = is_concurrent;
      when_done(
          replay.call->state, Runs::during_methods,
          [self = shared_from_this(), member, method = replay.call->request.method](const CallState& reply) {
            member->awaits_replay = false;
            if (reply.status() == CallState::kValue) self->continue_replay(member);
            self->handle_replay_reply(*member, method, reply);
          });
    }
    call_member(*member, std::move(replay.call));
  }
}

void WorkerPool::handle_replay_reply(PoolWorker& member, std::uint16_t method, const CallState& reply) {
  if (reply.status() == CallState::kValue) return handle_ping_reply(member, nullptr);
  Error failure(reply.error().kind, fmt::format("a new actor of {} could not repeat the broadcast of {}",
                                                trade_.what, trade_.table->methods[method].name));
  failure.because(reply.error());
  if (!member.is_removed && !lane_.is_disconnected() && strikes_ == 0)
    log(Level::warning, failure.describe());
  handle_ping_reply(member, &failure);
}

// A new broadcast would overtake the calls that such a member has yet to finish.
bool WorkerPool::has_unfinished_replay() const {
  return std::ranges::any_of(
      members_, [](const auto& entry) { return entry.second->awaits_replay && !entry.second->is_removed; });
}

}  // namespace troupe::detail
