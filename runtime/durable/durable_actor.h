// The durable half of an actor's cell: between calls and core on one side, core and journal on the other.
//
// A call's turn comes: may_start() lets it leave the mailbox, and begin() lets it run or settles it without.
// It has run: finished() journals it with its result, remembers its outcome and holds it back. The cell
// pauses: after_runs() hands the open block to the journal, unless one is under way. The journal has it: what
// is held up to there leaves, in order.
//
// Owner: the cell and the journal's work under way. Thread: the cell's lane, except for the JournalListener
// part, which posts to it. When the incarnation ends, callers of what is held are told that it is gone; they
// ask the next one, which knows what has run.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "core/cluster/recovery.h"
#include "runtime/call/interface.h"
#include "runtime/durable/core.h"
#include "runtime/durable/journal.h"
#include "runtime/durable/outbox.h"

namespace troupe {

class ActorCell;
class Invocation;
class Lane;

class DurableActor final : public JournalListener, public std::enable_shared_from_this<DurableActor> {
 public:
  // `lost` is called once, on the lane, when the incarnation must end.
  using Lost = std::function<void(const Error& why)>;
  // Each is called once, on the lane. It gets actor_died if the incarnation ends first.
  using Done = std::function<void(const Result<void>&)>;
  using Exported = std::function<void(Result<Bytes>)>;
  // `build` is the fingerprint of this program.
  DurableActor(ActorCell& cell, Lane& lane, Durability plan, std::shared_ptr<Journal> journal, Lost lost,
               std::uint64_t build = 0);

  // ---- recovery.cpp: these give the constructed object its state, before the cell takes calls ----
  // Without `recovery`, the head or the node is of a release that cannot ask the user for consent.
  Result<void> recover(const Recovered& from, const std::optional<Recovery>& recovery = Recovery());
  Result<void> restore(std::span<const std::byte> state_file, const Recovery& recovery);
  void when_recovered(Done done);  // Waits until the recovery's changes to the journal are durable.
  bool replaying() const { return replaying_; }

  // ---- snapshots.cpp ----
  struct State {
    Writer bytes;
    std::string layout;
  };
  Result<State> save();
  void request_snapshot() { core_.request_snapshot(); }
  // Writes a state that no journaled call has produced as a snapshot, and calls `done` when it is durable. No
  // call may run in between. If the write fails, the incarnation ends, so the change is never observed.
  void persist(State state, std::function<void()> done);
  // Stops serving and takes a snapshot. It serves again after a failure, or if it is not ended soon.
  // With `empties_outbox`, it first waits a few seconds for the replies to its calls, and fails without them.
  void hand_over(bool empties_outbox, Done done);
  void export_state(Exported done);  // See state_file.h.
  void serve();                      // Ends the pause of a trial or a hand-over.

  // ---- from the cell ----
  bool may_start(Invocation& call);  // false: the cell is woken when it may
  void before_run();             // a call of a longer run follows: what has gathered for a while is written
  bool begin(Invocation* call);  // false: it is settled
  void before_wait();
  void finished(Invocation* call);
  void after_runs() { pump(); }
  void end();     // what is held goes back as gone
  void detach();  // the cell goes

  const DurableCore& core() const { return core_; }
  Outbox& outbox() { return outbox_; }
  // Whether the calls that `call` makes to durable actors belong in the outbox.
  bool journals_calls_of(const Invocation* call) const { return call != nullptr && call == running_; }
  void begin_tick(Invocation& tick) { running_ = &tick; }  // Only its one-way messages are journaled.

  // ---- from the journal ----
  void on_appended(std::uint64_t last) override;
  void on_stalled(Error why) override;
  void on_snapshot(Result<void> outcome) override;
  void on_lost(Error why) override;

 private:
  struct Held {
    std::uint64_t position;  // durable first
    Invocation* call;
    RememberedPtr answer;  // null: the call carries its own
  };
  struct Outcome {
    RememberedPtr answer;
    std::uint64_t checksum = 0;
  };
  class Replay;
  using CallId = std::pair<std::uint64_t, std::uint64_t>;  // The caller and the sequence number.

  bool writes(const Invocation& call) const;
  bool has_room_for(const Invocation& call);
  bool refuse(Invocation& call, Error why);  // Returns false.
  bool overtakes_refused(const CallNumber& number);
  bool is_suspect(const Invocation& call);
  bool is_announced(Invocation& call);
  std::uint64_t journal(const CallRecord& record);
  void journal_running_call();
  Outcome outcome_of(Invocation& call);
  void send(Held held);
  void release();
  void fail_held(const Error& why);
  void pump();
  void when_durable(Done done);
  void wake_if_gated();
  template <class F>
  void on_lane(F f);

  // snapshots.cpp
  Result<void> load(std::span<const std::byte> image, std::uint64_t at, bool may_discard);
  Bytes trailer(const State& state) const;
  std::uint64_t origin() const { return checksum(std::as_bytes(std::span(&core_.plan().key, 1))); }
  bool is_idle() const;
  void when_idle(Done work);
  void run_idle_work();
  void snapshot_if_due();
  Result<void> save_snapshot();
  void write_snapshot(const State& state);
  void save_for_hand_over(const Done& finish, std::optional<std::int64_t> outbox_deadline);
  void start_persisting();
  void snapshot_ended(const Result<void>& outcome);

  ActorCell* cell_;  // null: the incarnation has ended
  Lane& lane_;
  DurableCore core_;
  std::shared_ptr<Journal> journal_;
  Lost lost_;
  std::uint64_t build_;
  std::string name_;
  Outbox outbox_;
  std::deque<Held> held_;
  std::deque<std::pair<std::uint64_t, Done>> durable_waiters_;  // With their positions.
  std::deque<Done> idle_work_;
  Invocation* running_ = nullptr;     // The call that may change the state.
  Invocation* unfinished_ = nullptr;  // It is in the journal, and runs before anything else.
  std::optional<State> unpersisted_;  // Waits for the snapshot in progress.
  std::function<void()> on_persisted_;
  Done on_snapshot_;             // For the snapshot in progress.
  Ref<EncodedCall> hold_timer_;  // Ends the pause after a hand-over.
  RememberedPtr empty_answer_ = std::make_shared<Remembered>();
  std::map<std::uint64_t, std::uint64_t> refused_;  // For an outbox, the call that it must send again.
  std::optional<CallId> announced_;
  std::uint64_t announced_at_ = 0;  // The position of the last change of that.
  std::uint64_t replayed_checksum_ = 0;
  std::uint64_t opened_ = 0;  // time stamp counter at the open block's first record
  bool names_due_ = true;     // the journal has yet to tell what this build's numbers mean
  bool is_trial_ = false, is_handing_over_ = false;
  bool is_gated_ = false;  // may_start() has held a call back.
  bool replaying_ = false;
  bool ended_ = false;
};

}  // namespace troupe
