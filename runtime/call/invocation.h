// One call on its way through an actor: arguments decoded, waiting in the mailbox or being run, then its
// result on the way back. Typed subclasses come from templates (actors/troupe/detail/method.h).
//
// Owner: the actor's mailbox, then the actor while it runs; it disposes of itself when its reply has left.
// Thread: the actor's lane. A call from another lane of the process travels as a task, both ways.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/base/owned.h"
#include "core/base/pool.h"
#include "core/base/ref.h"
#include "core/codec/buffer.h"
#include "runtime/call/call_state.h"
#include "runtime/call/hops.h"
#include "runtime/lane/task.h"

namespace troupe {

class ActorCell;
class Lane;
class Peer;
struct OnceCall;

class Invocation : public LaneTask, public Pooled {
 public:
  Invocation();
  virtual ~Invocation();

  // Runs the method on `actor`; ends in finished(), at once or later (futures, coroutines, streams).
  virtual void start(void* actor) = 0;
  // The caller is no longer interested, or the actor ends: a suspended coroutine is destroyed.
  virtual void abandon() = 0;
  // After it has finished with a value:
  virtual void encode_result(Writer& to) = 0;  // for a caller in another process
  // For one in this process: what the result shares with the actor is copied, then the value stored, without
  // finishing.
  virtual void part_with_result() = 0;
  virtual void deliver(CallState& state) = 0;
  virtual void encode_arguments(Writer&) const {}  // Only functions implement it.
  virtual std::string_view dynamic_name() const {
    return {};
  }  // For the timeline, if the type does not tell.
  // Streams: the consumer takes `more` items.
  virtual void grant(std::uint32_t) {}
  virtual bool pausable() const { return false; }  // a stream, whose pauses let other calls run

  // Called by the subclass, on the actor's lane, exactly once.
  void finished();
  void failed(Error error);
  void not_here();  // the target's incarnation is not on this lane
  // The actor has ended and this may go on for long: who waits hears of the end now, and of nothing else.
  void cut_off();
  // A stream waits for its reader, and other calls run meanwhile; it goes on.
  void pause();
  void resume();
  // A stream's next item.
  void send_item(Writer& item);

  // ---- set by the runtime ----
  ActorCell* cell = nullptr;
  Invocation* next = nullptr;  // in the mailbox
  // Who waits: a caller behind a link, or a state of this process, or nobody.
  Peer* peer = nullptr;
  Lane* from = nullptr;  // the caller's, when it is of this process
  std::uint64_t id = 0;
  std::uint64_t call_number = 0;  // of a caller in this process
  Ref<CallState> state;
  Lane* states_lane =
      nullptr;  // kept here: a look at the state would take its memory from the caller's processor
  bool one_way = false;
  bool is_foreign = false;   // The caller is another user.
  bool is_released = false;  // It runs even if its link ends, because its caller has exited in order.
  bool is_timer = false;
  bool refused = false;  // the mailbox was full
  bool cancelled = false;
  bool running = false;
  bool has_group_slot = false;        // See concurrency_groups.h.
  bool interrupted = false;           // cancelled, and has not been told by a wait yet
  CallState* awaits = nullptr;        // what its method waits for, or has returned
  bool shares = false;                // a caller behind a link reads the same object store
  bool may_share = true;              // its result can be of a kind that shares memory
  bool has_object_arguments = false;  // Of a function; see await_object_arguments().
  bool counts_bytes = true;           // The reader of a stream follows stream_window.h.
  std::uint32_t credit = 0;
  std::uint64_t items = 0;  // sent, by a stream
  std::uint32_t turn = 0;   // numbers those that the actor has started
  std::uint16_t method = 0;
  std::uint32_t incarnation = 0;  // 0: any
  ActorId target;
  std::int64_t deadline = 0;  // steady nanoseconds
  std::uint64_t trace = 0;
  HopList chain;                 // callers that may be waiting, outermost first
  detail::Owned<OnceCall> once;  // to a durable actor

  void run_task() override;  // arrival at the actor's lane, or the result's arrival at the caller's
  void drop_task() override;
  // At the target's lane, from a caller in this process; false, and nothing done: that incarnation is not
  // here.
  bool try_arrive(Lane& here);
  // Sends the outcome to whoever waits and disposes of this.
  void reply();

 private:
  friend class ActorCell;
  friend class DurableActor;
  void part();
  void complete();  // on the caller's lane
  void lost();
  bool returning_ = false;
  bool gone_ = false;
  detail::Owned<Error> error_;
};

}  // namespace troupe
