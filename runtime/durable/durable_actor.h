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

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>

#include "core/cluster/recovery.h"
#include "runtime/call/interface.h"
#include "runtime/durable/call_values.h"
#include "runtime/durable/core.h"
#include "runtime/durable/journal.h"
#include "runtime/durable/key_table.h"
#include "runtime/durable/outbox.h"
#include "runtime/durable/timer_table.h"

namespace troupe {

class ActorCell;
class Invocation;
class Lane;

std::uint64_t fresh_random();  // The source of random numbers outside a replay.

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
  // With `next_journal`, the state continues there, and the recovered journal is left unchanged.
  Result<void> recover(const Recovered& from, const std::optional<Recovery>& recovery = Recovery(),
                       std::shared_ptr<Journal> next_journal = nullptr);
  // Loads the state. The journal is unchanged until commit_restore().
  Result<void> restore(std::span<const std::byte> state_file, const Recovery& recovery);
  void commit_restore(const Done& done) { save_snapshot_then(done); }
  void when_recovered(Done done);  // Waits until the recovery's changes to the journal are durable.
  bool has_ended() const { return ended_; }
  bool replaying() const { return replaying_; }

  // ---- snapshots.cpp ----
  struct State {
    Writer bytes;
    std::string layout;
  };
  Result<State> save();
  void request_snapshot() { core_.request_snapshot(); }
  // Stops serving and takes a snapshot. It serves again after a failure, or if it is not ended soon.
  void hand_over(Done done);
  // Starts no call until each pause has had its resume(). `done` is called when no method runs.
  void pause(Done done);
  void resume();
  void export_state(Exported done);  // See state_file.h.
  void serve();                      // Ends the pause of a trial or a hand-over.
  // Starts no more calls. A method that is waiting is abandoned, because what it waits for may be ending too.
  void stop_serving();
  // Then this takes a snapshot if a replay would otherwise follow. It calls `on_saving` when that begins.
  void prepare_to_stop(const std::function<void()>& on_saving, Done done);
  void settle_kept_messages(bool discards, Done done);  // It sends them again unless it `discards` them.

  // ---- replayed_values.cpp: outside a journaled call, these give fresh values ----
  bool is_constructing() const { return construction_.has_value(); }
  bool is_journaled_call() const;  // Whether this thread runs one.
  std::int64_t now();              // In nanoseconds since 1970.
  std::uint64_t random();
  // Returns a journal key that is the same if this spawn is repeated after a crash, unless it cannot be
  // repeated.
  std::optional<std::uint64_t> key_for_child(const std::string& description);
  std::optional<std::uint64_t> recall_spawn();
  void record_spawn(std::uint64_t outcome);

  // ---- ticks.cpp; times are in nanoseconds ----
  Result<void> set_timer(std::string name, std::int64_t delay, std::int64_t period, std::uint64_t method_key,
                         Writer args);
  Result<bool> cancel_timer(const std::string& name);
  void begin_callback(Invocation& tick);  // Of every(). Only its one-way messages are journaled.
  std::int64_t next_callback_at() const { return next_callback_at_; }  // Snapshots must leave time for calls.

  // If it is set, its result is held while a timer is pending, which the detection of deadlocks must know.
  std::shared_ptr<void> (*declare_timer)() = nullptr;

  // ---- keys.cpp ----
  const std::string& key() const { return keys_ != nullptr ? keys_->key() : no_key_; }
  Result<void> delete_key();  // It takes effect when the running call has ended.

  // ---- from the cell ----
  bool may_start(Invocation& call);  // false: the cell is woken when it may
  void before_run();             // a call of a longer run follows: what has gathered for a while is written
  bool begin(Invocation* call);  // false: it is settled
  void* begin_method(Invocation& call);  // Returns the object, or null if the call has failed.
  void before_wait();
  void finished(Invocation* call);
  void after_runs() { pump(); }
  void end();     // what is held goes back as gone
  void detach();  // the cell goes

  const DurableCore& core() const { return core_; }
  Outbox& outbox() { return outbox_; }
  // Whether the calls that `call` makes to durable actors belong in the outbox.
  bool journals_calls_of(const Invocation* call) const { return call != nullptr && call == running_; }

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
  // What a constructor and load() have done.
  struct Construction {
    bool is_variable = false;  // They have read the clock or random numbers.
    std::vector<DurableTimer> timers;
    std::map<std::pair<std::string, std::string>, std::uint64_t> spawns;  // By key and description.
  };
  // The losses that the user has allowed for a snapshot.
  struct Losses {
    bool unread_end = false, fields = false;
  };
  class Replay;
  using CallId = std::pair<std::uint64_t, std::uint64_t>;  // The caller and the sequence number.

  bool writes(const Invocation& call) const;
  bool has_room_for(const Invocation& call);
  bool refuse(Invocation& call, Error why);  // Returns false.
  void set_aside(const CallId& call,
                 Error why);  // Journals that the call has failed for good without running.
  void remember_set_aside(const CallId& call, RememberedPtr answer);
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
  const ClassInterface& interface() const;
  Ref<EncodedCall> after(std::chrono::nanoseconds time, std::function<void()> work);  // Unless it has ended.
  static void cancel(Ref<EncodedCall>& timer);
  void begin_recovery(bool is_trial);
  std::uint64_t recall_or_record(CallValue::Kind kind, std::uint64_t (*make)());

  // ticks.cpp
  bool may_change_timers() const;
  void end_construction();
  void arm_timers();
  void queue_tick(std::uint64_t id);
  void end_durable_tick(bool has_run);
  void set_tick_aside(std::uint64_t id, const Error& why);
  void persist_ticks();

  // keys.cpp
  void* object_of_key(Invocation& call);
  void end_keyed_call();
  void unload_idle_keys_after(std::int64_t milliseconds);

  // snapshot_trailer.cpp
  Bytes trailer(const State& state);
  Result<std::string_view> load_trailer(ImageReader from, bool may_drop);  // Returns the layout.
  static void translate_answer(Remembered& answer, const MethodMap& to_own, const MethodMap& to_saved);
  Result<void> translate_timers(const MethodMap& to_own, bool may_drop);

  // snapshots.cpp
  Result<void> load(std::span<const std::byte> image, std::uint64_t at, Losses allowed);
  void request_snapshot_if_old();
  std::uint64_t origin() const { return checksum(std::as_bytes(std::span(&core_.plan().key, 1))); }
  bool is_idle() const;
  void when_idle(Done work);
  void run_idle_work();
  void snapshot_if_due();
  Result<void> save_snapshot();
  void save_snapshot_then(const Done& done);
  void write_snapshot(const State& state);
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
  Done on_snapshot_;                  // For the snapshot in progress.
  Ref<EncodedCall> hold_timer_;       // Ends the pause after a hand-over.
  RememberedPtr empty_answer_ = std::make_shared<Remembered>();
  std::map<std::uint64_t, std::uint64_t> refused_;  // For an outbox, the call that it must send again.
  std::optional<CallId> announced_;
  std::uint64_t announced_at_ = 0;  // The position of the last change of that.
  std::uint64_t replayed_checksum_ = 0;
  std::uint64_t opened_ = 0;  // time stamp counter at the open block's first record
  bool names_due_ = true;     // the journal has yet to tell what this build's numbers mean
  bool is_trial_ = false, is_handing_over_ = false;
  int pauses_ = 0;
  bool is_gated_ = false;  // may_start() has held a call back.
  bool replaying_ = false;
  bool ended_ = false;
  bool is_stopping_ = false;
  std::uint64_t format_ = kJournalFormat;    // That of the latest kNames.
  std::int64_t saved_at_ = 0, save_ns_ = 0;  // When save() last ran, and how long it took.
  CallValues values_;
  std::optional<Construction> construction_ = Construction();  // It is set while such code runs.

  TimerTable timers_;
  std::set<std::string> initial_timers_;  // The names of all timers that constructors have set.
  std::vector<std::uint64_t> method_keys_;
  Invocation* tick_ = nullptr;  // At most one is in the mailbox or running.
  std::optional<std::uint64_t> armed_timer_;
  Ref<EncodedCall> alarm_;
  std::shared_ptr<void> alarm_declaration_;
  std::int64_t next_tick_at_ = 0;
  std::int64_t crashed_before_ = -1;  // A tick that was due by then may have ended the last incarnation.

  bool has_unsaved_ticks_ = false;  // A callback of every() has run since the last snapshot.
  bool awaits_snapshot_ = false;    // No call may run until the snapshot with such changes is durable.
  bool has_warned_of_slow_ticks_ = false;
  std::uint64_t saved_position_ = 0, saved_checksum_ = 0;  // Of the last snapshot that callbacks have caused.
  std::int64_t next_callback_at_ = 0;

  KeyTable* keys_ = nullptr;  // It is the cell's object, or null for an actor without keys.
  const std::string no_key_;
  Invocation* keyed_call_ = nullptr;
  bool deletes_key_ = false;
  Ref<EncodedCall> unload_timer_;
};

}  // namespace troupe
