// Where a lane sends the calls for each actor it talks to, and what waits until that is known.
//
//   unknown ──first call──▶ asking ──alive──▶ linking ──▶ open    calls go out as frames
//      ▲                     │ │ └──alive, same process─▶ local   calls go to the actor's lane as they are
//      └──gone, link lost────┘ └──dead──────────────────▶ dead    calls fail at once with the cause
//
// Calls made meanwhile wait in order. Calls in flight when an incarnation ends are sent again if they have
// retries left, in their old order and before later ones; otherwise they fail with ActorDied once the head
// has told why.
//
// Owner: the lane. Thread: under its baton. A route lives while a handle, a call or a question needs it. The
// table keeps a handle of its own for those whose last one was dropped just now.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/base/pool.h"
#include "core/base/ref.h"
#include "runtime/call/call_request.h"
#include "runtime/call/call_state.h"
#include "runtime/call/directory.h"
#include "runtime/call/frame.h"
#include "runtime/call/interface.h"
#include "runtime/call/one_ways.h"
#include "runtime/call/outstanding.h"

namespace troupe {

class Invocation;
class Peer;
struct ClassFace;
struct ClassTable;

// A call that waits, or may be sent again; arguments encoded.
struct QueuedCall : OutstandingCall, Pooled {
  CallRequest request;
  std::vector<std::byte> args;
  std::unique_ptr<Attachments> attachments;  // what the arguments refer to
  HopList chain;
  Ref<CallState> state;       // null: one way
  CallState* sent = nullptr;  // while it is on its way: the state that keeps this
  CallNumber
      given_number;  // A durable actor numbers its journaled calls itself. Other calls use only `is_tell`.
  // The calls of one outbox share it. A message that the receiver's build cannot take stores the reason here,
  // and the later calls then fail with it instead of overtaking the message.
  std::shared_ptr<std::optional<Error>> barrier;

  bool is_tell() const { return given_number.is_tell || (!state && sent == nullptr); }
};

// One-way messages of a route, once there was one.
struct Tells {
  OneWays count;
  std::uint16_t method = 0;  // of the ping
  bool final = false;        // the actor is dead for good
  bool resting = false;      // the ping was refused, and is sent anew in a while
  Ref<CallState> ping;
};

class HeldCalls;
struct PendingMessages;
class RouteViews;

struct Route {
  enum State : std::uint8_t { unknown, asking, linking, open, local, dead };

  explicit Route(ActorId id);
  ~Route();

  ActorId actor;
  State state = unknown;
  bool durable = false;  // calls are numbered, and sent again until they are answered
  bool dropped = false;  // no handle is left: forget it when nothing needs it
  bool resting = false;  // the table holds a handle
  std::uint32_t handles = 0;
  std::uint32_t incarnation = 0;  // the last one known
  std::uint32_t ended = 0;        // incarnations up to this one have ended
  std::uint8_t failures = 0;      // connects in a row
  std::uint32_t in_flight = 0;
  std::int64_t known_since = 0;  // the head told of the incarnation; steady nanoseconds
  Peer* peer = nullptr;
  Lane* local_lane = nullptr;
  const ClassTable* local_table = nullptr;
  std::string class_name;         // as the head knows it
  const ClassFace* of = nullptr;  // a class whose numbers are known to hold there
  std::unique_ptr<RouteViews>
      views;  // of callers that know the actor by another class, or from another build
  Outstanding outstanding;
  bool observed = false;                                         // a caller has got the news of its death
  std::map<std::uint64_t, std::unique_ptr<QueuedCall>> waiting;  // by number: in the order made
  std::vector<Ref<CallState>> orphans;                           // were in flight, wait for the verdict
  std::string broke;                                             // why the link ended that they were on
  std::shared_ptr<const Error> death;
  std::unique_ptr<Tells> tells;
  std::unique_ptr<HeldCalls> held;  // Null unless a call waits for its arguments.
  bool has_held_warning = false;    // A warning about held calls is scheduled or was logged.
};

class RouteTable {
 public:
  static constexpr std::size_t kMostWaiting = 1 << 20;  // calls that wait for one actor
  static constexpr int kConnectTries = 5;
  // Who gets handles as arguments drops one with each call, and would ask the head at the next. For so long
  // its last answer is taken to hold. It is short, since nobody tells of a restart meanwhile.
  static constexpr std::int64_t kRestNs = 5'000'000;
  static constexpr std::size_t kMostResting = 256;

  explicit RouteTable(Lane& lane) : lane_(lane) {}
  ~RouteTable();

  Route& of(ActorId actor);
  Route* find(ActorId actor);
  Route& add_handle(ActorId actor);  // what a route that merely rests knew counts only for kRestNs
  void drop_handle(ActorId actor);

  // `state` null: one way. Failures, also immediate ones, show in the state; only what the encoding of an
  // argument throws is thrown.
  void submit(Route& route, CallSource& source, const CallRequest& request, CallState* state);
  void submit_encoded(Route& route, std::unique_ptr<QueuedCall> call);

  // Ends a call early: fails the state and tells whoever works on it.
  void abandon(CallState& state, const Error& why);

  // The reader of a stream takes `items` more.
  void grant(CallState& state, std::uint32_t items);

  // Asks the callee whether it waits, in the end, for the last of `path`, which waits for `state`.
  void probe(const CallState& state, HopList path);

  // What an actor of this lane has sent to itself does not wait for the head's word, which others' calls
  // would overtake.
  void send_to_itself(ActorId actor);
  // Lets the calls that have been sent run after this process has exited, and reports those that would still
  // be lost. Only the calls that were made before the first request count, so that a caller that keeps
  // calling cannot delay the exit.
  PendingMessages hand_over(const std::function<bool(ActorId)>& is_ignored);
  // Any thread may ask whether there can be anything to hand over.
  bool has_had_routes() const { return has_had_routes_.load(std::memory_order_acquire); }
  // Returns whether any call or message is still waiting or in flight.
  bool has_pending_calls() const;

  // From the directory.
  void learn(const ActorNews& news);
  void learn_failed(ActorId actor, const Error& why);
  // `theirs`: what the other end's classes are, if it is of another build.
  void linked(const Endpoint& place, Result<std::unique_ptr<Link>> link,
              std::shared_ptr<const Interfaces> theirs = nullptr);

  // From peers and local invocations: the incarnation does not live there; the call did not run. `state`
  // null: there was no call, a lane of this process tells those that have called before.
  void gone(ActorId actor, std::uint32_t incarnation, Ref<CallState> state, const Error& why);
  // The same from the other end of a link.
  void ended_there(Peer& peer, ActorId actor, std::uint32_t incarnation);
  void link_lost(Peer& peer, const std::string& reason);
  // The head says that this incarnation, and so all before it, has ended or must: what was answered by now
  // counts, later replies do not.
  // `final`: and there will be no other.
  void incarnation_over(ActorId actor, std::uint32_t incarnation,
                        std::shared_ptr<const Error> cause = nullptr, bool final = false);
  // That node was declared lost: incarnations there are not listened to any more, whether they live or not.
  void node_lost(NodeId node);
  void call_ended(Route& route);         // one in flight less
  void forget_if_unused(ActorId actor);  // within this process, one that might have been sent again has ended
  // The callee has answered with an error: one that tells of a death is heard of by this.
  void answer_failed(Ref<CallState> state, Error error);

  // One-way messages. One was sent on the route's link:
  void tell_sent(Route& route, const CallRequest& request, std::span<const Hop> chain);
  // One will not be run: whoever sent it is told.
  void tell_lost(Route& route, std::span<const Hop> chain, const Error& why);
  void tell_lost(ActorId actor, std::span<const Hop> chain, const Error& why);
  // A callee behind a link had no room for one.
  void tell_refused(ActorId actor, const Error& why);
  // One within this process was not run by that incarnation, which is over.
  void tell_came_back(ActorId actor, std::uint32_t incarnation, std::span<const Hop> chain);
  void ping_ended(ActorId actor);

  void shutdown(const std::string& why);
  std::size_t size() const { return routes_.size(); }
  std::string check() const;  // what is wrong with the tables, or nothing

 private:
  std::string check(const Route& route) const;
  struct LinkEntry {
    Peer* peer = nullptr;
    NodeId node;
    bool fenced = false;                                     // the node was lost before the link was there
    std::vector<std::pair<ActorId, std::uint32_t>> waiting;  // with the incarnation that is there
  };
  using PlaceKey = std::pair<ProcessId, std::uint16_t>;

  void ask(Route& route);
  // Whether the request's number is that of the actor's class where it is now.
  static bool fits(const Route& route, const CallRequest& request) {
    return (request.of == route.of || request.of == nullptr) && request.key == 0;
  }
  // Else this finds it; afterwards it fits, if the class is the same. mismatch: there is no such method.
  static Result<MethodMatch> method_there(Route& route, const CallRequest& request);
  // Returns the request as the actor's build needs it, and its arguments in `converted` if they differ.
  static Result<CallRequest> translate(Route& route, const QueuedCall& call,
                                       std::optional<std::vector<std::byte>>& converted);
  void dispatch(Route& route, CallSource& source, const CallRequest& request, std::uint64_t number,
                CallState* state);
  void retain(Route& route, std::unique_ptr<QueuedCall> call);  // was sent: kept while it may be sent again
  void enqueue(Route& route, std::unique_ptr<QueuedCall> call);
  void requeue(Route& route, CallState& state);
  void cut_off(Route& route, Ref<CallState> state);
  void leave(Route& route, Peer& peer);
  static bool may_repeat(const CallState& state);
  void catch_up(Route& route);  // with what has happened to the actor since the lane looked
  static void read(Peer& peer, bool behind);
  void take_back_in_flight(Route& route, std::uint64_t after);  // that number of a call
  void take_back_local(Route& route, std::uint64_t after);
  void open_link(Route& route, const ActorNews& news);
  void send_waiting(Route& route);
  void move_waiting(Route& route);  // what has been put back among them goes where the route is by now
  bool send(Route& route, QueuedCall& call);  // false: the link is ending, keep it
  void send_local(Route& route, Invocation* call, const CallRequest& request, HopList chain, CallState* state,
                  std::unique_ptr<OnceCall> once = nullptr);
  CallNumber number(Route& route, QueuedCall& call);
  void fail_waiting(Route& route, const Error& why);
  // `died`: the head told so; else only the link is known to have broken.
  void fail_orphans(Route& route, bool died, const Error* cause);
  void fail_call(Route& route, QueuedCall& call, Error why);
  void await_confirmation(Route& route, QueuedCall& tell);
  void ping(Route& route);
  CallState& new_ping(Route& route);
  void drop_ping(Tells& tells);
  void leave_tells(Route& route);           // the incarnation, or the link to it, has ended
  static bool is_idle(const Route& route);  // no call and no question needs it
  void forget_if_unused(Route& route);
  void rest(Route& route);
  bool somebody_waits(const Route& route) const;
  void observe_death(Route& route);
  void fail_heard(CallState& state, Error error);  // the error may tell of a death

  Lane& lane_;
  std::unordered_map<ActorId, std::unique_ptr<Route>> routes_;
  std::deque<ActorId> resting_;  // the oldest first
  std::map<PlaceKey, LinkEntry> links_;
  std::pair<ActorId, std::uint32_t> heard_;  // the incarnation of whose end a callee has told last
  Writer scratch_;
  std::atomic<bool> has_had_routes_ = false;
  // The call numbers below which hand_over() counts held calls and others. A held call gets a new number when
  // it is sent, so the second limit keeps moving for as long as such a call is left.
  std::uint64_t held_limit_ = 0, sent_limit_ = 0;
  bool is_sent_limit_final_ = false;
};

inline ActorId sender_of(std::span<const Hop> chain) {
  return chain.empty() ? ActorId{} : chain.back().actor;
}

// The chain a call made now must carry: the hops of the running call and this one.
void make_chain(HopList& out, std::uint64_t call_number);
Error died_error(ActorId actor, std::uint32_t incarnation, const Error* cause);

}  // namespace troupe
