// A pool of actors that run pieces of work for one caller. It requests members, sends them pieces as
// Assignment decides, retries the pieces of a member that has died, and releases members.
//
// Owner: the submitter, by shared_ptr. It stays alive until its calls have finished. It requires its lane's
// lock.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/api/workers/assignment.h"
#include "actors/api/workers/broadcast_log.h"
#include "actors/api/workers/worker_limit.h"
#include "core/base/clock.h"
#include "core/base/ids.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/process/process.h"
#include "runtime/waits/declared_waits.h"
#include "troupe/detail/piece.h"
#include "troupe/handle.h"
#include "troupe/pool.h"

namespace troupe::detail {

struct PoolWorker : PlanMember {
  explicit PoolWorker(ActorId actor) : id(actor), ref(actor) {}
  ActorId id;
  ActorRef ref;
  bool is_removed = false;
  bool is_stand_in = false;
  const Piece* pausing_piece = nullptr;  // This piece of a stand-in no longer counts toward the local slots.
  bool is_replaceable = false;           // It is killed if it does not reply to the ping in time.
  std::int64_t asked = 0;                // The time of the unanswered ping, or 0.
  NodeId requested_node;       // It is set while a member that was requested for that node is starting.
  bool has_broadcast = false;  // It has not finished a call of with_members().
  int pings = 0;               // The number of unanswered pings and repeated broadcasts.
  std::uint64_t ended = 0;     // The number of finished pieces.

  struct Replay {
    std::unique_ptr<QueuedCall> call;
    bool has_succeeded;  // The original broadcast has succeeded on another member.
  };
  std::deque<Replay> replays;  // The broadcasts that it has yet to be sent.
  bool awaits_replay = false;  // The next one is sent when it has finished the previous one.
};

class WorkerPool final : public std::enable_shared_from_this<WorkerPool> {
 public:
  static constexpr int kMaxStrikes = 5,
                       kMaxFixedPoolStrikes = 2;  // After this many failed starts in a row, the pieces fail.

  struct Trade {
    std::string what;                // For messages.
    std::function<ActorId()> spawn;  // Requests one more member.
    // If this is set, pieces prefer the nodes of their inputs. It requests a member with `resources` there.
    std::function<ActorId(const std::string& node)> spawn_on;
    Resources resources;
    const ClassTable* table = nullptr;  // The class of the members. Broadcasts require it.
    bool watches_members = false;       // An idle member that dies is replaced before a piece fails on it.
    // These are empty unless several pools share the machine. others_wait() returns whether another pool is
    // waiting for resources, and waits() announces that this pool is.
    std::function<bool(std::int64_t now)> others_wait;
    std::function<void()> waits;
    std::function<std::string(std::uint16_t method)> name_of;  // For messages. It may be empty.
    // If this is set, a member that has run pieces is killed only after it has replied to this method.
    std::optional<std::uint16_t> retire_method;
    // For the local slots of Assignment. A piece runs either in the actor `self` or in a stand-in.
    ActorId self;
    std::function<bool(const Piece&)> runs_inline;
    std::function<ActorId()> spawn_stand_in;
    // If this is set, a stand-in is spawned only for a piece that has had no member for that many
    // nanoseconds.
    std::int64_t stand_in_delay = 0;
  };
  WorkerPool(Lane& lane, AssignmentRules rules, Trade trade)
      : lane_(lane), plan_(rules), trade_(std::move(trade)), rules_(rules) {}
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  void submit(Piece* piece, bool consumes_results = false);  // See Assignment::add_consumer().
  void work(std::int64_t now = steady_ns());  // Sends pieces, and requests and releases members.
  void ended(Piece& piece);                   // Piece calls this when an attempt has finished.
  void dropped(Piece& piece);                 // Piece calls this when the lane stops.
  void close(const Error& why);               // Kills all members and fails all pieces.
  bool lacks_members() const { return plan_.waiting() > 0 && plan_.has_requests_for_any_node(); }
  bool is_stalled() const { return plan_.waiting() > 0 && plan_.members() == 0; }
  // One that is starting counts too. Otherwise, each level of a recursion would lend its CPUs meanwhile.
  bool has_busy_stand_in() const {
    return stand_in_ && (stand_in_->pieces > 0 || (stand_in_->asked != 0 && plan_.waiting() > 0));
  }
  // A member fails a call with this error to return the piece unstarted. The piece does not lose a retry.
  static Error refusal();
  // Canceling a piece with this error kills its member at once, unless the member has other pieces.
  static Error forced_cancellation();
  bool has_pieces() const { return plan_.waiting() > 0 || under_way_ > 0; }
  bool is_busy() const { return has_pieces() || retiring_ > 0 || !members_.empty(); }
  void lend(int change);  // Changes the number of local slots.
  // The running piece is a stream that may now wait for its reader, which may wait for other pieces. If it is
  // in the stand-in, it keeps that process, and the local slot gets a new one.
  void vacate_local_slot(const Piece& piece);

  // Requires a pool of a fixed size.
  void resize(std::size_t size);
  // Calls `use` when all earlier pieces have been sent. Later pieces wait until the members have finished the
  // calls that it makes. It gets `unavailable` while the pool has fewer members than its size.
  void with_members(BroadcastSender use);

 private:
  void send(Piece& piece, PoolWorker& member);
  struct Broadcast {
    BroadcastSender use;
    std::vector<Piece*> later;  // The pieces that were submitted after it.
  };

  void start_broadcasts();
  Result<std::vector<ActorId>> member_ids();
  void send_pieces(std::int64_t now);
  bool may_send(const WorkItem& item);
  PoolWorker* local_member_for(const Piece& piece);
  std::int64_t time_of_end(const Piece& piece);
  void account_for_end(PoolWorker& member, Piece& piece, bool is_good, std::int64_t now);
  bool admits_member(std::int64_t now);  // worker_pool_limit.cpp. If it returns true, one must be requested.
  QueuedWork describe_stalled_queue() const;
  // worker_pool_objects.cpp
  void choose_node(Piece& piece) const;
  void request_members_beside_inputs(std::int64_t now);
  void learn_capacity(const Result<std::vector<NodeSummary>>& nodes);
  void note_node(PoolWorker& member, bool has_joined);
  static void record_results(Piece& piece, CallState& succeeded);
  static bool may_recover(const Piece& piece, const Error& why);
  void recompute_arguments(Piece& piece, std::int64_t await_loss_until);
  void retry_or_fail(Piece& piece, const std::optional<Error>& failure);

  void begin_call();
  void end_call();
  void call_member(PoolWorker& member, std::unique_ptr<QueuedCall> call);
  Ref<FutureState<void>> call_built_in(PoolWorker& member, std::uint16_t method);
  std::vector<std::shared_ptr<PoolWorker>> staying_members() const;
  void request_member(NodeId node = {});
  void replay_broadcasts(const std::shared_ptr<PoolWorker>& member);
  void continue_replay(const std::shared_ptr<PoolWorker>& member);
  void handle_replay_reply(PoolWorker& member, std::uint16_t method, const CallState& reply);
  bool has_unfinished_replay() const;
  void watch_exit(const std::shared_ptr<PoolWorker>& member);
  void ping(const std::shared_ptr<PoolWorker>& member);
  void handle_ping_reply(PoolWorker& member, const Error* failure);
  void strike(const Error& why);
  void remove(PoolWorker& member);
  void release(PoolWorker& member);
  void retire(PoolWorker& member);
  void retire_idle_members_on(std::uint64_t node);
  void suspend_until_responsive(PoolWorker& member);
  void release_stuck_and_unneeded();
  void fail_all(const Error& why);
  void update_pool_size();
  void schedule_check();
  void take_turns();
  void give_way(const std::vector<ActorId>& wanted);

  Lane& lane_;
  Assignment plan_;
  WorkerLimit limit_;
  bool has_warned_of_limit_ = false;
  Trade trade_;
  const AssignmentRules rules_;
  std::size_t size_ = rules_.max;                                     // The size of a pool.
  std::unordered_map<ActorId, std::shared_ptr<PoolWorker>> members_;  // Including the pending members.
  std::unordered_map<NodeId, std::string> node_names_;
  std::deque<Broadcast> broadcasts_;
  BroadcastLog broadcast_log_;
  std::unique_ptr<PoolWorker> self_;
  std::shared_ptr<PoolWorker> stand_in_;
  std::int64_t stand_in_retry_at_ = 0;
  std::size_t under_way_ = 0;
  std::size_t retiring_ = 0;
  bool awaits_own_thread_ = false;    // may_send() has scheduled work().
  std::shared_ptr<WorkerPool> held_;  // Keeps this object alive while calls are in flight.
  int strikes_ = 0;
  bool has_had_member_ = false;
  std::int64_t infeasible_since_ = 0;  // Since when no node could hold a member, or 0.
  std::int64_t request_at_ = 0;        // The earliest time for the next request.
  std::int64_t needed_ = 0;            // When the pool last needed all of its pending members.
  std::int64_t turned_ = 0;            // When the pool last checked whether another program is waiting.
  std::int64_t last_end_ = 0;
  std::uint64_t turn_of_last_end_ = 0;
  bool closed_ = false, has_scheduled_check_ = false;
  Declaration declared_queue_ = declare_queue(lane_, [this] { return describe_stalled_queue(); });
};

// Holds the lock of the lane that carries this thread's calls. It converts to false if the lock was not
// available, in which case the caller posts a task instead.
class OnLane {
 public:
  explicit OnLane(Lane& lane) : lane_(lane), was_(Lane::current() == &lane), is_(was_ || lane.try_enter()) {}
  ~OnLane() {
    if (was_)
      lane_.publish();
    else if (is_)
      lane_.leave();
  }
  OnLane(const OnLane&) = delete;
  OnLane& operator=(const OnLane&) = delete;
  explicit operator bool() const { return is_; }

 private:
  Lane& lane_;
  bool was_, is_;
};

}  // namespace troupe::detail
