// The part of WorkerPool that requests, checks and releases its members.
#include <fmt/core.h>

#include <algorithm>

#include "actors/api/internal/one_shot_timer.h"
#include "actors/api/workers/worker_pool.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "runtime/call/route.h"
#include "runtime/process/process.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kStrikeNs = 200'000'000;  // The backoff grows by this much with each failure.
constexpr std::int64_t kUnneededNs =
    1'000'000'000;                                // A pending member is dropped after this long without work.
constexpr std::int64_t kStuckNs = 5'000'000'000;  // A canceled or timed-out call may run this much longer.
constexpr std::int64_t kNodeWaitNs = 2'000'000'000;  // Pieces wait this long for a member beside their input.
constexpr std::int64_t kReplacementWaitNs = 30'000'000'000;

const Error& cause_if_infeasible(const Error& error) {
  return error.cause && error.cause->kind == ErrorKind::infeasible ? *error.cause : error;
}

}  // namespace

void WorkerPool::request_member(NodeId node) {
  std::shared_ptr<PoolWorker> member;
  if (node) plan_.node_capacity().requested(node.value);
  try {
    member = std::make_shared<PoolWorker>(node ? trade_.spawn_on(node_names_.at(node)) : trade_.spawn());
  } catch (const Failure& failure) {
    return node ? plan_.node_capacity().settled(node.value, false) : strike(failure.error());
  }
  member->requested_node = node;
  plan_.asked();
  members_[member->id] = member;
  ping(member);  // It comes first, so that a failure of the constructor is reported as such.
  replay_broadcasts(member);
  if (trade_.watches_members) watch_exit(member);
}

// The failure of a pending ping removes a member that is starting or suspended.
void WorkerPool::watch_exit(const std::shared_ptr<PoolWorker>& member) {
  when_done(call_built_in(*member, kVigil), Runs::during_methods,
            [self = shared_from_this(), member](const CallState&) {
              if (member->is_removed || member->asked != 0) return;
              self->release(*member);
              self->work();
            });
}

// Returns null while the stand-in is starting. Other members may take the piece meanwhile.
PoolWorker* WorkerPool::local_member_for(const Piece& piece) {
  if (trade_.runs_inline(piece)) {
    if (!self_) self_ = std::make_unique<PoolWorker>(trade_.self);
    return self_.get();
  }
  bool is_early = trade_.stand_in_delay > 0 &&
                  (plan_.members() > 0 || steady_ns() - plan_.first()->since < trade_.stand_in_delay);
  if (!stand_in_ && !is_early && steady_ns() >= stand_in_retry_at_) {
    try {
      stand_in_ = std::make_shared<PoolWorker>(trade_.spawn_stand_in());
    } catch (const Failure&) {
      stand_in_retry_at_ = steady_ns() + kStrikeNs;
      return nullptr;
    }
    stand_in_->is_stand_in = true;
    members_[stand_in_->id] = stand_in_;
    ping(stand_in_);
  }
  return stand_in_ && stand_in_->asked == 0 ? stand_in_.get() : nullptr;
}

void WorkerPool::call_member(PoolWorker& member, std::unique_ptr<QueuedCall> call) {
  Route& route = member.ref.route(lane_);
  lane_.routes().submit_encoded(route, std::move(call));
  if (!route.waiting.empty()) lane_.hurry();
}

Ref<FutureState<void>> WorkerPool::call_built_in(PoolWorker& member, std::uint16_t method) {
  auto reply = Ref<FutureState<void>>::adopt(new CallFutureState<void>(lane_));
  auto call = std::make_unique<QueuedCall>();
  call->request.method = method;
  call->state = Ref<CallState>::share(reply.get());
  call_member(member, std::move(call));
  return reply;
}

void WorkerPool::ping(const std::shared_ptr<PoolWorker>& member) {
  if (member->pings++ == 0) member->asked = steady_ns();
  when_done(call_built_in(*member, kPing), Runs::during_methods,
            [self = shared_from_this(), member](const CallState& reply) {
              self->handle_ping_reply(*member,
                                      reply.status() == CallState::kFailed ? &reply.error() : nullptr);
            });
}

void WorkerPool::handle_ping_reply(PoolWorker& member, const Error* failure) {
  if (closed_ || member.is_removed) return;
  if (failure != nullptr) {
    bool was_for_any_node = !member.requested_node;
    release(member);
    if (member.is_stand_in)
      stand_in_retry_at_ = steady_ns() + kStrikeNs;
    else if (was_for_any_node)
      strike(cause_if_infeasible(*failure));
  } else if (--member.pings > 0) {
    member.is_replaceable = false;
  } else {
    member.asked = 0;
    if (std::exchange(member.has_broadcast, false)) broadcast_log_.update();
    member.is_replaceable = false;
    member.last = steady_ns();
    if (!member.is_stand_in) {
      strikes_ = 0;
      has_had_member_ = true;
      infeasible_since_ = 0;
      if (!rules_.fixed) note_node(member, true);
      plan_.joined(member, member.last);
    }
    if (member.leaving && member.pieces == 0) retire(member);
  }
  work();
}

// The member gets no pieces until it replies. If it is replaceable and takes too long, it is killed.
void WorkerPool::suspend_until_responsive(PoolWorker& member) {
  if (member.asked != 0) return;
  if (!member.is_stand_in) {
    plan_.left(member);
    plan_.asked();
  }
  ping(members_.at(member.id));
}

// Handles a member that failed to start. The next is requested after a backoff, unless none can ever start.
void WorkerPool::strike(const Error& why) {
  // A cluster that has held a member may only be replacing a lost node.
  if (why.kind == ErrorKind::infeasible && has_had_member_ && !rules_.fixed && !lane_.stopping()) {
    if (infeasible_since_ == 0) infeasible_since_ = steady_ns();
    request_at_ = steady_ns() + kMaxStrikes * kStrikeNs;
    if (steady_ns() - infeasible_since_ < kReplacementWaitNs) return;
  }
  request_at_ = steady_ns() + std::min(strikes_, kMaxStrikes) * kStrikeNs;
  ++strikes_;
  bool enough =
      strikes_ >= (rules_.fixed ? kMaxFixedPoolStrikes : kMaxStrikes) || why.kind == ErrorKind::infeasible;
  if (lane_.stopping() || (enough && plan_.members() == 0)) fail_all(why);
}

void WorkerPool::fail_all(const Error& why) {
  while (WorkItem* item = plan_.take_first()) {
    auto* piece = static_cast<Piece*>(item);
    piece->fail(why);
    delete piece;
  }
}

void WorkerPool::release_stuck_and_unneeded() {
  std::int64_t now = steady_ns();
  bool is_unneeded = plan_.has_unneeded_requests() && now - needed_ > kUnneededNs;
  for (const auto& member : staying_members()) {
    bool is_starting = member->asked != 0 && member->ended == 0;
    if (member->is_replaceable && now - member->asked > kStuckNs) {
      log(Level::warning,
          fmt::format(
              "killing actor {} of {}: it is still running a call that was canceled or timed out {} s ago",
              to_string(member->id), trade_.what, kStuckNs / 1'000'000'000));
      release(*member);
    } else if (member->is_stand_in) {
      bool is_idle = member->pieces == 0 && plan_.waiting() == 0 && (member->asked == 0 || is_starting);
      if (is_idle && (now - std::max(member->last, member->asked) > rules_.rest || trade_.others_wait(now)))
        retire(*member);
    } else if (is_starting &&
               (is_unneeded || (member->requested_node && now - member->asked > kNodeWaitNs))) {
      release(*member);
    }
  }
}

std::vector<std::shared_ptr<PoolWorker>> WorkerPool::staying_members() const {
  std::vector<std::shared_ptr<PoolWorker>> staying;
  for (const auto& [id, member] : members_) {
    if (!member->is_removed) staying.push_back(member);
  }
  return staying;
}

// The member may be destroyed by this call.
void WorkerPool::remove(PoolWorker& member) {
  plan_.left(member);
  if (std::exchange(member.asked, 0) != 0 && !member.is_stand_in) plan_.refused();
  note_node(member, false);
  member.is_removed = true;
  if (member.leaving) update_pool_size();
  if (&member == stand_in_.get()) stand_in_ = nullptr;
  if (member.pieces == 0) members_.erase(ActorId(member.id));
}

void WorkerPool::release(PoolWorker& member) {
  if (Process::running()) (void)kill(member.id, true);
  remove(member);
}

void WorkerPool::retire(PoolWorker& member) {
  if (!trade_.retire_method || member.ended == 0) return release(member);
  ++retiring_;
  when_done(call_built_in(member, *trade_.retire_method), Runs::during_methods,
            [self = shared_from_this(), kept = members_.at(member.id)](const CallState&) {
              --self->retiring_;
              if (Process::running()) (void)kill(kept->id, true);
            });
  remove(member);
}

// They may have died with the member that was lost, and each would use up one retry of its piece.
void WorkerPool::retire_idle_members_on(std::uint64_t node) {
  for (const auto& member : staying_members()) {
    if (node != 0 && member->node == node && member->where == PlanMember::idle) retire(*member);
  }
}

void WorkerPool::close(const Error& why) {
  if (std::exchange(closed_, true)) return;
  fail_all(why);
  start_broadcasts();
  for (const auto& member : staying_members()) release(*member);
  broadcast_log_ = {};
}

// ---- pools ----

// Members that are still starting or idle are removed first. A busy member first finishes its calls.
void WorkerPool::resize(std::size_t size) {
  std::vector<std::shared_ptr<PoolWorker>> members = staying_members();
  std::erase_if(members, [](const auto& member) { return member->leaving; });
  std::sort(members.begin(), members.end(), [](const auto& a, const auto& b) {
    return std::pair(a->asked != 0, a->pieces == 0) < std::pair(b->asked != 0, b->pieces == 0);
  });
  for (std::size_t i = size; i < members.size(); ++i) {
    members[i]->leaving = true;
    if (members[i]->pieces == 0 && !members[i]->has_broadcast) retire(*members[i]);
  }
  size_ = size;
  update_pool_size();
  work();
}

// The plan counts the members that are still finishing their last calls, so they are added to its target.
void WorkerPool::update_pool_size() {
  if (!rules_.fixed) return;
  auto is_leaving = [](const auto& entry) { return entry.second->leaving && !entry.second->is_removed; };
  plan_.resize(size_ + static_cast<std::size_t>(std::count_if(members_.begin(), members_.end(), is_leaving)));
}

void WorkerPool::with_members(BroadcastSender use) {
  broadcasts_.push_back({std::move(use), {}});
  start_broadcasts();
}

void WorkerPool::start_broadcasts() {
  while (!broadcasts_.empty() && plan_.waiting() == 0 && (closed_ || !has_unfinished_replay())) {
    Broadcast broadcast = std::move(broadcasts_.front());
    broadcasts_.pop_front();
    std::optional<RecordedBroadcast> recorded = broadcast.use(member_ids());
    if (recorded && !recorded->results.empty()) broadcast_log_.add(std::move(*recorded));
    for (Piece* piece : broadcast.later) plan_.add(*piece, steady_ns());
    if (closed_) {
      fail_all(Error(ErrorKind::cancelled, fmt::format("{} has shut down", trade_.what)));
      continue;
    }
    for (const auto& member : staying_members()) {
      if (member->leaving) continue;
      member->has_broadcast = true;
      if (member->asked != 0)
        ping(member);
      else
        suspend_until_responsive(*member);
    }
  }
}

Result<std::vector<ActorId>> WorkerPool::member_ids() {
  if (closed_) return Error(ErrorKind::cancelled, fmt::format("{} has shut down", trade_.what));
  std::vector<ActorId> ids;
  for (const auto& member : staying_members()) {
    if (!member->leaving) ids.push_back(member->id);
  }
  if (ids.size() < size_) {
    return Error(ErrorKind::unavailable,
                 fmt::format("{} has only {} of its {} actors, because some failed to start", trade_.what,
                             ids.size(), size_));
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

}  // namespace troupe::detail
