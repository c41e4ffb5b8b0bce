// A crew: actors that do pieces of work for one caller, each whichever is free. It asks for members, gives
// them what CrewPlan decides, makes pieces again whose member has died, and lets members go.
//
// Owner: who has pieces done, by shared_ptr; it stays until its calls have ended. Thread: under the baton of
// its lane.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/api/workers/assignment.h"
#include "core/base/ids.h"
#include "runtime/lane/lane.h"
#include "troupe/detail/piece.h"
#include "troupe/handle.h"

namespace troupe::detail {

struct PoolWorker : PlanMember {
  explicit PoolWorker(ActorId actor) : id(actor), ref(actor) {}
  ActorId id;
  ActorRef ref;
  bool gone = false;
  bool is_stand_in = false;
  bool is_replaceable = false;  // It is killed if it does not answer the greeting in time.
  std::int64_t asked = 0;       // when it was greeted and has not answered; else 0
  bool has_broadcast = false;   // It has not finished a call of with_members().
  int greetings = 0;            // The unanswered ones.
  std::uint64_t ended = 0;      // pieces
};

class WorkerPool final : public std::enable_shared_from_this<WorkerPool> {
 public:
  static constexpr int kMaxStrikes = 5,
                       kMaxOfAPool = 2;  // members in a row that do not come: then the pieces fail

  struct Trade {
    std::string what;                // for messages
    std::function<ActorId()> spawn;  // asks for one more
    // Where several crews share the machine, else empty: whether somebody else waits for room, and that this
    // one does.
    std::function<bool()> others_wait;
    std::function<void()> waits;
    std::function<std::string(std::uint16_t method)> name_of;  // for messages; may be empty
    // If this is set, a member that has run pieces is killed only after it has replied to this method.
    std::optional<std::uint16_t> retire_method;
    // For the local slots of CrewPlan. A piece runs either in the actor `self` or in a stand-in.
    ActorId self;
    std::function<bool(const Piece&)> runs_inline;
    std::function<ActorId()> spawn_stand_in;
  };
  WorkerPool(Lane& lane, AssignmentRules rules, Trade trade)
      : lane_(lane), plan_(rules), trade_(std::move(trade)), rules_(rules) {}
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  void submit(Piece* piece);
  void work();                   // does all that there is to do now
  void ended(Piece& piece);      // for Piece, as is the next
  void dropped(Piece& piece);    // the lane ends
  void close(const Error& why);  // all members end, and all pieces
  bool lacks_members() const { return plan_.waiting() > 0 && plan_.asks(); }
  bool is_stalled() const { return plan_.waiting() > 0 && plan_.members() == 0; }
  bool has_busy_stand_in() const { return stand_in_ && stand_in_->pieces > 0; }
  // A member fails a call with this error to return the piece unstarted. The piece does not lose a retry.
  static Error refusal();
  bool has_pieces() const { return plan_.waiting() > 0 || under_way_ > 0; }
  bool is_busy() const { return has_pieces() || retiring_ > 0 || !members_.empty(); }
  void lend(int change);  // Changes the number of local slots.

  // For crews of a fixed size.
  void resize(std::size_t size);
  // Calls `use` when all earlier pieces have been sent. Later pieces wait until the members have finished the
  // calls that it makes. It gets `unavailable` while the crew has fewer members than its size.
  using MemberUser = std::function<void(const Result<std::vector<ActorId>>&)>;
  void with_members(MemberUser use);

 private:
  void send(Piece& piece, PoolWorker& member);
  struct Broadcast {
    MemberUser use;
    std::vector<Piece*> later;  // The pieces that were submitted after it.
  };

  void start_broadcasts();
  Result<std::vector<ActorId>> member_ids();
  void send_pieces(std::int64_t now);
  bool may_send(const WorkItem& item);
  PoolWorker* local_member_for(const Piece& piece);
  void account_for_end(PoolWorker& member, Piece& piece, bool is_good);
  bool recompute_arguments(Piece& piece, const Error& why);
  void retry_or_fail(Piece& piece, const std::optional<Error>& failure);
  void begin_call();
  void end_call();
  Ref<FutureState<void>> call_built_in(PoolWorker& member, std::uint16_t method);
  std::vector<std::shared_ptr<PoolWorker>> staying_members() const;
  void ask();
  void greet(const std::shared_ptr<PoolWorker>& member);
  void greeted(PoolWorker& member, const CallState& greeting);
  void strike(const Error& why);
  void remove(PoolWorker& member);
  void let_go(PoolWorker& member);
  void retire(PoolWorker& member);
  void suspend_until_responsive(PoolWorker& member);
  void let_go_of_those_that_do_not_come();
  void fail_all(const Error& why);
  void update_pool_size();
  void look_again();
  void take_turns();

  Lane& lane_;
  Assignment plan_;
  Trade trade_;
  const AssignmentRules rules_;
  std::size_t size_ = rules_.max;                                     // The size of a pool.
  std::unordered_map<ActorId, std::shared_ptr<PoolWorker>> members_;  // also those that were asked for
  std::deque<Broadcast> broadcasts_;
  std::unique_ptr<PoolWorker> self_;
  std::shared_ptr<PoolWorker> stand_in_;
  std::int64_t stand_in_retry_at_ = 0;
  std::size_t under_way_ = 0;
  std::size_t retiring_ = 0;
  bool awaits_own_thread_ = false;    // may_send() has scheduled work().
  std::shared_ptr<WorkerPool> held_;  // itself, while calls are under way
  int strikes_ = 0;
  std::int64_t ask_at_ = 0;  // not before
  std::int64_t needed_ = 0;  // when it last needed all that it had asked for
  std::int64_t turned_ = 0;  // when it last asked whether another program waits
  bool closed_ = false, looks_ = false;
};

// This thread holds the baton of the lane that carries its calls while this lives; false: it could not be
// had, and a task does what is to be done.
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
