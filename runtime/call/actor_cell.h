// An actor in its worker: the user's object, its mailbox, and what runs. One call at a time unless the class
// was declared concurrent; a stream that waits for its consumer lets other calls run.
//
// Owner: its lane's table, plus whatever is running. Thread: its lane.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/ids.h"
#include "core/cluster/durability.h"
#include "runtime/call/call_gate.h"
#include "runtime/call/callers.h"
#include "runtime/call/class_table.h"
#include "runtime/call/current.h"
#include "runtime/lane/runnable.h"

namespace troupe {

class CallState;
class ConcurrencyGroups;
class DurableActor;
class Invocation;
class HopList;
class Lane;
struct Hop;

// What troupe::context() tells; kept once per actor.
struct ActorIdentity {
  ActorId id;
  std::uint32_t incarnation = 0;
  JobId job;
  NodeId node;
  std::string name, node_name;
  std::vector<std::uint16_t> gpus;
  double cpus = 0;
  KeyPartitioning partitioning = {};
};

// Then its reply is DeadlineExceeded: the caller may read it before it looks at the clock, and the method may
// have given up half way.
bool is_late(const Invocation& call);
// Nobody waits for its result, although the sender may wait for a durable actor's confirmation.
bool is_tell(const Invocation& call);

class ActorCell final : public Runnable {
 public:
  static constexpr std::size_t kMailboxLimit = 1 << 20;
  static constexpr int kRunsInARow = 64;
  static constexpr std::size_t kMostProbed = 64;  // calls that one probe goes along

  ActorCell(Lane& lane, const ClassTable& table, ActorIdentity identity);
  ~ActorCell();

  // Constructs the user's object. The error carries what the constructor threw.
  Result<void> construct(Reader& args);
  // Makes the actor durable; before construct.
  void make_durable(std::shared_ptr<DurableActor> durable) { durable_ = std::move(durable); }
  DurableActor* durable() const { return durable_.get(); }
  // It is false while an upgrade starts without the consent to drop fields of the constructor's arguments.
  bool may_drop_fields = true;
  void replay(Invocation* call);  // runs a call of the journal again
  // No further calls: what waits fails with `why`, what is suspended is abandoned, the object is destroyed as
  // soon as nothing runs on it. The owner then releases the cell.
  void end(const Error& why);
  void release();
  void kill();  // end(), because it is not wanted any more
  // kill() waits for a turn of the lane, which a method that computes does not give: one that asks ends it
  // earlier. The function is dropped after the object.
  void expect_end(std::function<void()> before_destructor) {
    before_destructor_ = std::move(before_destructor);
  }
  bool ask_whether_ended();  // from its own code

  Callers& callers() { return callers_; }  // who is told of its end
  // What a call that runs when the actor ends comes to.
  Error died() const;
  // Takes the invocation; it may be refused at once (overloaded, a cycle, the wrong incarnation).
  void accept(Invocation* call);
  // Queues the call of a timer ahead of the other calls. Timers and other calls alternate if both are
  // waiting.
  void accept_timer(Invocation* call);
  bool full() const;
  Error overloaded() const;  // what a call is told when it is
  void wake();               // Gives it a turn, in which it starts the calls that wait.
  void run() override;
  void discard() override {}
  // The caller lost interest: one that waits is dropped, one that runs sees context().cancelled().
  void cancel(Invocation& call);
  // By the number of a call made in this process.
  void cancel(std::uint64_t call_number);
  void grant(std::uint64_t call_number, std::uint32_t items);

  // From Invocation: it has finished; from streams: it waits for credit, or goes on.
  void done(Invocation* call);
  void paused(Invocation* call);
  void resumed(Invocation* call);

  // The running method waits for `state` (null: no longer), or has returned the future that `state` is of.
  // An actor that serves one call at a time serves no other meanwhile. A call that comes back to it because
  // of one it waits for can then never be served, if all those in between wait as well. A probe finds out:
  // each actor that waits passes it on along the calls it needs, and when it comes back the call that brought
  // it fails as a cycle (Chandy, Misra and Haas, "Distributed deadlock detection", 1983). It leaves at once
  // when such a call comes, and again until all in between wait (deadlock_detector.h). Calls that began apart
  // may wait for each other too: who waits for long sends one now and then, and of the members of a cycle the
  // one with the least id decides.
  void waits_for(CallState* state, bool for_ever = true);
  void answers_with(CallState* state);
  // The same for one of its calls, whatever the class's concurrency: to cancel it is to cancel that.
  void call_waits_for(Invocation* call, CallState* state);
  bool in_get = false;  // a method of it is blocked on a stack
  // The same for a continuation that waits meanwhile: around its wait.
  void waits_beside(CallState& state);
  void waited_beside(CallState& state);
  void probe();
  bool probe_for(std::uint64_t call);  // along one that has led to a call of it; false: it waits no longer
  void probed(Invocation& call, const HopList& path);
  void probed(std::uint64_t call_number, const HopList& path);  // of a call made in this process
  std::uint32_t blocked = 0;                                    // the lane's: place in its list + 1

  // Brackets user code of this actor that runs outside start(): coroutines, continuations.
  void enter() { ++inside_; }
  void leave();

  const ActorIdentity& identity() const { return *identity_; }
  const ClassTable& table() const { return table_; }
  Lane& lane() const { return lane_; }
  void* object() const { return object_; }
  bool ended() const { return ended_; }
  const std::vector<Invocation*>& started() const { return started_; }
  void set_gate(CallGate* gate) { gate_ = gate; }  // It is not owned, and may be null.
  void set_cpus(double cpus) { identity_->cpus = cpus; }
  bool busy() const { return active_ > 0; }
  std::uint32_t mailbox_size() const { return waiting_; }
  // If calls are waiting for a slot, returns a number that changes whenever one of them gets it.
  std::optional<std::uint32_t> backlog_position() const;
  bool is_watched_for_stall = false;              // stall_warning.h
  std::uint32_t turns() const { return turns_; }  // calls started so far
  // For code that is to run later on this lane: points to null from when the object is gone.
  const std::shared_ptr<ActorCell*>& life();
  Invocation* find_running(const Invocation* call, std::uint32_t turn) const;  // null: it has ended

 private:
  Invocation* find_local(std::uint64_t call_number) const;
  void append(Invocation* call);  // to the mailbox
  void leave_group(Invocation& call);
  void start(Invocation* call);
  void refuse(Invocation* call, Error error);
  std::vector<CallState*> needed(
      bool with_limits) const;  // the calls it waits for; else those without a deadline
  // The one of them because of which `call` was made; 0: none.
  std::uint64_t came_back_by(const Invocation& call) const;
  Error cycle_error(const HopList& chain) const;
  bool take_waiting(Invocation& call);  // out of the mailbox, if it is there
  bool is_stuck(bool with_limits) const;
  void pass_on(const HopList& path, std::uint64_t through);
  void cancel_waits();
  void finish_end();

  Lane& lane_;
  const ClassTable& table_;
  std::unique_ptr<ActorIdentity> identity_;
  void* object_ = nullptr;
  Invocation* head_ = nullptr;
  Invocation* tail_ = nullptr;
  std::vector<Invocation*> started_;  // running, suspended or paused
  std::uint32_t waiting_ = 0;         // in the mailbox
  int active_ = 0;                    // count against the class's concurrency
  CallState* awaited_ = nullptr;
  std::vector<CallState*> beside_;  // what continuations wait for
  std::uint32_t turns_ = 0;         // calls started
  std::uint32_t probes_ = 0;
  std::uint32_t seen_timers_ = 0;     // Lane::expired_timers() when this cell last yielded.
  std::shared_ptr<ActorCell*> life_;  // once asked for
  CallGate* gate_ = nullptr;
  std::unique_ptr<ConcurrencyGroups> groups_;  // null: the class has none
  bool last_was_timer_ = false;
  bool scheduled_ = false;
  bool ended_ = false;
  Error end_;
  bool released_ = false;
  std::function<void()> before_destructor_;  // empty: no end is expected
  int inside_ = 0;                           // frames of this actor's code on a stack
  std::shared_ptr<DurableActor> durable_;    // null: it is not
  Callers callers_;
};

}  // namespace troupe
