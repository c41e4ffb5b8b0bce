#include "actors/api/workers/worker_pool.h"

#include <fmt/core.h>

#include <algorithm>
#include <unordered_set>

#include "actors/api/internal/lost_arguments.h"
#include "actors/api/internal/one_shot_timer.h"
#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "runtime/call/route.h"
#include "runtime/process/process.h"

namespace troupe::detail {
namespace {

constexpr std::int64_t kCheckIntervalNs = 250'000'000;
constexpr const char* kRefusalType = "troupe::detail::Crew";
constexpr const char* kForcedType = "troupe::detail::Forced";
constexpr std::int64_t kLossPropagationNs = 2'000'000'000;

// Returns whether the member has died or is unreachable.
bool is_lost(const Error& error, ActorId member) {
  return (error.kind == ErrorKind::actor_died && error.actor == member) ||
         error.kind == ErrorKind::unavailable;
}

bool is_given_up(const Error& error) {
  return error.kind == ErrorKind::cancelled || error.kind == ErrorKind::deadline_exceeded;
}

Error disconnected() { return {ErrorKind::cancelled, "the process is disconnecting from the cluster"}; }

}  // namespace

Error WorkerPool::refusal() {
  Error error(ErrorKind::overloaded, "the worker is occupied");
  error.type = kRefusalType;
  return error;
}

Error WorkerPool::forced_cancellation() {
  Error error(ErrorKind::cancelled, "the caller canceled the call with force");
  error.type = kForcedType;
  return error;
}

void Piece::run() { workers->ended(*this); }
void Piece::discard() { workers->dropped(*this); }

WorkerPool::~WorkerPool() {
  declared_queue_ = nullptr;
  while (WorkItem* item = plan_.take_first()) delete static_cast<Piece*>(item);
  for (Broadcast& broadcast : broadcasts_) {
    for (Piece* piece : broadcast.later) delete piece;
  }
}

void WorkerPool::submit(Piece* piece, bool consumes_results) {
  piece->workers = this;
  if (closed_) {
    piece->fail(Error(ErrorKind::cancelled, fmt::format("{} has shut down", trade_.what)));
    delete piece;
    return;
  }
  if (piece->deadline != 0 && piece->member == nullptr) lane_.set_deadline(piece->result(), piece->deadline);
  piece->alone |= piece->retries == 0;
  if (!piece->inputs.empty() || piece->node != 0) choose_node(*piece);
  if (broadcasts_.empty() && !lane_.is_disconnected() && !is_monitor_thread()) {
    if (PlanMember* busy = plan_.add_to_busy_member(*piece))
      return send(*piece, static_cast<PoolWorker&>(*busy));
  }
  std::int64_t now = steady_ns();
  if (!broadcasts_.empty())
    broadcasts_.back().later.push_back(piece);
  else if (consumes_results)
    plan_.add_consumer(*piece, now);
  else
    plan_.add(*piece, now);
  work(now);
}

void WorkerPool::work(std::int64_t now) {
  if (closed_) return;
  if (lane_.is_disconnected()) {
    closed_ = true;
    fail_all(disconnected());
    return start_broadcasts();
  }
  while (PlanMember* idle = plan_.to_release(now)) retire(static_cast<PoolWorker&>(*idle));
  send_pieces(now);
  if (trade_.others_wait && trade_.others_wait(now)) {
    while (PlanMember* idle = plan_.to_release(now, true)) retire(static_cast<PoolWorker&>(*idle));
  }
  if (plan_.has_preferences()) request_members_beside_inputs(now);
  if (now >= request_at_) {
    // A piece that gets another worker while its stand-in starts would leave its parent's GPUs idle.
    bool is_covered =
        stand_in_ && stand_in_->asked != 0 && plan_.waiting() == 1 && plan_.local_candidate() != nullptr;
    std::size_t more = is_covered ? 0 : plan_.to_request(now);
    if (more > 0 && !admits_member(now)) more = 0;
    for (std::size_t n = more; n > 0; --n) request_member();
    if (more > 0 && trade_.waits) trade_.waits();
  }
  start_broadcasts();
  if (!plan_.has_unneeded_requests()) needed_ = now;
  bool has_members_to_check = rules_.fixed ? plan_.has_requests() : !members_.empty();
  if (!has_scheduled_check_ && (plan_.waiting() > 0 || now < request_at_ || has_members_to_check))
    schedule_check();
}

void WorkerPool::send_pieces(std::int64_t now) {
  while (WorkItem* item = plan_.local_candidate()) {
    PoolWorker* member = local_member_for(static_cast<Piece&>(*item));
    if (member == nullptr || !may_send(*item)) break;
    send(static_cast<Piece&>(*plan_.next_local(now).item), *member);
  }
  while (plan_.first() != nullptr && may_send(*plan_.first())) {
    auto turn = plan_.next(now, plan_.has_preferences() && is_monitor_thread() ? 1 : Assignment::kLookAhead);
    if (!turn) break;
    send(static_cast<Piece&>(*turn->item), static_cast<PoolWorker&>(*turn->member));
  }
}

// The lane monitor must not encode arguments that the running method may still be changing.
bool WorkerPool::may_send(const WorkItem& item) {
  if (static_cast<const Piece&>(item).runs_during_methods || !is_monitor_thread()) return true;
  if (std::exchange(awaits_own_thread_, true)) return false;
  start_timer(lane_, steady_ns(), [weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self) return;
    self->awaits_own_thread_ = false;
    self->work();
  });
  return false;
}

void WorkerPool::schedule_check() {
  has_scheduled_check_ = true;
  std::int64_t soon = rules_.timeout > 0 ? rules_.timeout : Assignment::kWorthAMember;
  auto periodic_check = [weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self || self->closed_) return;
    self->has_scheduled_check_ = false;
    self->release_stuck_and_unneeded();
    if (!self->rules_.fixed) self->take_turns();
    self->work();
  };
  auto on_lane_stop = [weak = weak_from_this()](const Error&) {
    if (auto self = weak.lock()) self->work();
  };
  start_timer(lane_, steady_ns() + (plan_.waiting() > 0 && !rules_.fixed ? soon : kCheckIntervalNs),
              std::move(periodic_check), Runs::during_methods, std::move(on_lane_stop));
}

// Yields a worker to other programs. Otherwise, a program with many functions would keep all workers.
void WorkerPool::take_turns() {
  std::int64_t now = steady_ns();
  if (plan_.waiting() == 0 || now - turned_ < kCheckIntervalNs || !Process::running()) return;
  turned_ = now;
  auto answer = [weak = weak_from_this(), &lane = lane_](Result<WantedWorkers> wanted) {
    if (!wanted || !wanted->has_any) return;
    lane.post_function([weak, actors = std::move(wanted->actors)] {
      if (auto self = weak.lock(); self && !self->closed_) self->give_way(actors);
    });
  };
  Process::get().should_give_way({}, false, std::move(answer));
}

// One member leaves at a time, and an idle one first.
void WorkerPool::give_way(const std::vector<ActorId>& wanted) {
  std::unordered_set<ActorId> ids(wanted.begin(), wanted.end());
  PoolWorker* chosen = nullptr;
  for (const auto& [id, member] : members_) {
    if (member->is_removed || member->is_stand_in || member->leaving || member->asked != 0) continue;
    if ((ids.empty() || ids.contains(id)) && (chosen == nullptr || member->pieces < chosen->pieces))
      chosen = member.get();
  }
  if (chosen == nullptr) return;
  chosen->leaving = true;
  if (chosen->pieces == 0) retire(*chosen);
}

// A pool that is still finishing pieces or growing is in no deadlock, and is not worth the effort.
QueuedWork WorkerPool::describe_stalled_queue() const {
  constexpr std::size_t kMaxDescribedPieces = 10'000;
  QueuedWork queue;
  if (plan_.first() == nullptr || !limit_.is_stalled(steady_ns())) return queue;
  for (WorkItem* item = plan_.first(); item != nullptr && queue.results.size() < kMaxDescribedPieces;
       item = item->after)
    queue.results.push_back(&static_cast<Piece*>(item)->result());
  for (const auto& member : staying_members()) queue.workers.push_back(member->id);
  return queue;
}

void WorkerPool::lend(int change) {
  plan_.lend(change);
  if (change > 0) work();
}

// The next submission, wait or periodic check fills the slot.
void WorkerPool::vacate_local_slot(const Piece& piece) {
  if (!stand_in_ || piece.member != stand_in_.get()) return;
  stand_in_->pausing_piece = &piece;
  stand_in_->leaving = true;
  stand_in_ = nullptr;
  plan_.lend(1);
}

// ---- pieces ----

void WorkerPool::begin_call() {
  if (under_way_++ == 0) held_ = shared_from_this();
}

void WorkerPool::end_call() {
  if (--under_way_ == 0) held_ = nullptr;
}

void WorkerPool::account_for_end(PoolWorker& member, Piece& piece, bool is_good, std::int64_t now) {
  bool is_local = member.is_stand_in || &member == self_.get();
  plan_.ended(is_local ? plan_.self() : member, piece, now, is_good);
  limit_.finished(now);
  if (!member.is_stand_in) return;
  if (member.pausing_piece == &piece) {
    member.pausing_piece = nullptr;
    plan_.lend(-1);
  }
  --member.pieces;
  member.last = now;
}

void WorkerPool::send(Piece& piece, PoolWorker& member) {
  if (member.is_stand_in) ++member.pieces;
  if (piece.result().done()) {  // It was canceled or has timed out.
    account_for_end(member, piece, false, steady_ns());
    delete &piece;
    return;
  }
  piece.member = &member;
  if (!piece.inputs.empty() && has_recomputable_loss(piece.inputs)) {
    account_for_end(member, piece, false, steady_ns());
    begin_call();
    return recompute_arguments(piece, 0);
  }
  piece.last_try = &member == self_.get() && !piece.after_exceptions;
  piece.tried = piece.begin(lane_);
  CallRequest request;
  request.method = piece.method;
  request.deadline = piece.deadline;
  begin_call();
  Route& route = member.ref.route(lane_);
  try {
    lane_.routes().submit(route, piece, request, piece.tried.get());
  } catch (...) {
    piece.fail(codec_error(ErrorKind::invalid_argument, "the arguments could not be encoded"));
    account_for_end(member, piece, false, steady_ns());
    end_call();
    delete &piece;
    return;
  }
  if (!route.waiting.empty()) lane_.hurry();
  piece.tried->set_continuation(&piece);
}

// The replies of a batch arrive together, so the pieces that one turn finishes share a reading of the clock.
std::int64_t WorkerPool::time_of_end(const Piece& piece) {
  bool is_in_batch = piece.expected < Assignment::kTiny && piece.member->pieces > 1;
  bool is_same_turn = std::exchange(turn_of_last_end_, lane_.turn_stamp()) == lane_.turn_stamp();
  if (!is_in_batch || !is_same_turn) last_end_ = steady_ns();
  return last_end_;
}

void WorkerPool::ended(Piece& piece) {
  auto keep = shared_from_this();
  bool here = piece.member == self_.get();
  PoolWorker& member = *piece.member;
  std::shared_ptr<PoolWorker> kept = here ? nullptr : members_.at(member.id);
  Ref<CallState> tried = std::move(piece.tried);
  piece.tried = nullptr;
  const Error* why = tried->status() == CallState::kFailed ? &tried->error() : nullptr;
  std::int64_t now = time_of_end(piece);
  account_for_end(member, piece, why == nullptr, now);
  ++member.ended;
  end_call();
  bool lost = !here && why != nullptr && is_lost(*why, member.id);
  bool was_refused = why != nullptr && why->kind == ErrorKind::overloaded && why->type == kRefusalType;
  member.leaving |= was_refused && member.pieces == 0;  // None of this pool's pieces occupies it.
  if (here || member.is_removed) {
    // There is no member to update.
  } else if (lost) {
    release(member);
    retire_idle_members_on(member.node);
  } else if (why != nullptr && why->type == kForcedType && member.pieces == 0) {
    release(member);
  } else if (why != nullptr && is_given_up(*why)) {
    // The method may still be running. A pool's actors have state, so only a timeout replaces them.
    bool is_overdue = !rules_.fixed || why->kind == ErrorKind::deadline_exceeded;
    // An unanswered ping of a pool's member may be waiting behind a long call_all().
    member.is_replaceable |= is_overdue && (!rules_.fixed || member.asked == 0);
    suspend_until_responsive(member);
  } else if (member.leaving && member.pieces == 0 && !member.has_broadcast) {
    retire(member);
  }
  bool again = lost || (piece.after_exceptions && why != nullptr && why->kind == ErrorKind::actor_error);
  bool may_retry = piece.retries > 0 && !piece.result().done() && !closed_ && !lane_.is_disconnected();
  if (was_refused && !closed_) {
    piece.result().follow(nullptr);
    plan_.bounce(piece, now);
  } else if (may_retry && why != nullptr && may_recover(piece, *why)) {
    piece.result().follow(nullptr);
    begin_call();
    recompute_arguments(piece, steady_ns() + kLossPropagationNs);
  } else if (may_retry && again) {
    // This piece may have killed the member, so it is retried alone and cannot take others with it.
    piece.result().follow(nullptr);
    --piece.retries;
    piece.alone |= lost;
    if (lost) piece.node = 0;
    plan_.put_back(piece, now);
  } else {
    if (why == nullptr && piece.lineage) record_results(piece, *tried);
    if (lost && trade_.name_of && !closed_)
      piece.fail(
          Error(why->kind, fmt::format("the process that ran {} exited, and no retries are left",
                                       piece.dynamic_name().empty() ? trade_.name_of(piece.method)
                                                                    : std::string(piece.dynamic_name())))
              .because(*why));
    else
      piece.settle(*tried);
    delete &piece;
  }
  if (member.is_removed && member.pieces == 0) members_.erase(member.id);
  work(now);
}

void WorkerPool::dropped(Piece& piece) {
  auto keep = held_;
  end_call();
  piece.fail(disconnected());
  delete &piece;
}

}  // namespace troupe::detail
