// Routes: what becomes of calls when an incarnation, a link or a node ends.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "runtime/call/actor_cell.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

// The callee may still run calls while it reads the cancellations. The last call is cancelled first, so that
// it never runs a call without those before it.
void abandon_in_reverse(Peer& peer, const std::vector<Ref<CallState>>& calls) {
  std::for_each(calls.rbegin(), calls.rend(), [&](const auto& state) { peer.abandon(*state); });
}

}  // namespace

void RouteTable::requeue(Route& route, CallState& state) {
  std::unique_ptr<QueuedCall> call(state.in_flight.retained.release());
  --call->request.retries;
  call->state = Ref<CallState>::share(&state);
  call->sent = nullptr;
  state.in_flight.incarnation = 0;
  std::uint64_t number = state.in_flight.call;
  route.waiting.emplace(number, std::move(call));
}

// Not a stream of which the reader has a part: it would get that twice.
bool RouteTable::may_repeat(const CallState& state) {
  const auto& kept = state.in_flight.retained;
  return kept && kept->request.retries > 0 && state.items().value_or(0) == 0;
}

// A call in flight whose incarnation ended: again in its old place if it may be repeated, else it waits for
// the head's word.
void RouteTable::cut_off(Route& route, Ref<CallState> state) {
  if (state->done()) return;
  state->in_flight.peer = nullptr;
  if (route.tells && route.tells->ping.get() == state.get()) leave_tells(route);
  if (may_repeat(*state))
    requeue(route, *state);
  else
    route.orphans.push_back(std::move(state));
}

void RouteTable::incarnation_over(ActorId actor, std::uint32_t incarnation,
                                  std::shared_ptr<const Error> cause, bool final) {
  auto at = routes_.find(actor);
  if (at == routes_.end() || at->second->incarnation > incarnation) return;
  Route& route = *at->second;
  if (route.tells && final) route.tells->final = true;
  auto tell_orphans = [&] {
    if (route.orphans.empty() || route.ended > incarnation) return;
    if (final && somebody_waits(route)) observe_death(route);
    fail_orphans(route, true, cause.get());
  };
  tell_orphans();                       // those that were cut off before need not wait for what comes next
  if (route.state == Route::linking) {  // nothing has been sent to it
    route.ended = std::max(route.ended, route.incarnation);
    ask(route);
  }
  if (route.state == Route::local) return gone(actor, route.incarnation, nullptr, Error());
  if (route.state != Route::open) return;
  ++route.handles;  // replies must not take the route with them
  Peer& peer = *route.peer;
  peer.receive_all();
  leave(route, peer);
  if (cause) tell_orphans();  // else the next news tells why
  --route.handles;
  move_waiting(route);
}

void RouteTable::ended_there(Peer& peer, ActorId actor, std::uint32_t incarnation) {
  auto at = routes_.find(actor);
  if (at == routes_.end() || at->second->incarnation > incarnation) return;
  Route& route = *at->second;
  ++route.handles;
  leave(route, peer);
  --route.handles;
  move_waiting(route);
}

// The incarnation at the other end of that link is over. What it still runs may never answer, and nothing has
// been sent to a later one.
void RouteTable::leave(Route& route, Peer& peer) {
  auto calls = peer.in_flight_of(route);
  abandon_in_reverse(peer, calls);
  for (auto& state : calls) cut_off(route, std::move(state));
  if (route.state != Route::open || route.peer != &peer) return;
  leave_tells(route);
  route.peer = nullptr;
  route.ended = std::max(route.ended, route.incarnation);
  route.state = Route::unknown;
}

void RouteTable::gone(ActorId actor, std::uint32_t incarnation, Ref<CallState> state, const Error& why) {
  auto at = routes_.find(actor);
  if (at == routes_.end()) {
    if (state) fail_heard(*state, why);
    return;
  }
  Route& route = *at->second;
  if ((route.state == Route::open || route.state == Route::local) && route.incarnation == incarnation) {
    route.ended = std::max(route.ended, incarnation);
    std::uint64_t after = state ? state->in_flight.call : 0;
    if (route.state == Route::open) {
      take_back_in_flight(route, after);
      leave_tells(route);
    } else {
      take_back_local(route, after);
    }
    route.peer = nullptr;  // its end is not that of the next incarnation
    route.state = Route::unknown;
  }
  if (state && !state->done()) {
    bool ping = route.tells && route.tells->ping.get() == state.get() && state;
    if (may_repeat(*state))
      requeue(route, *state);
    else if (ping && (route.state == Route::unknown || route.state == Route::asking))
      route.orphans.push_back(std::move(state));  // the head tells whether another one follows
    else if (ping)
      state->fail(why);
    else
      fail_heard(*state, why);
  }
  move_waiting(route);
}

// Calls made after the one that came back would come back as well, one by one; those that go on to the next
// incarnation keep their order only if all are here before one is sent. One that was made before may be
// running still, and be answered.
void RouteTable::take_back_in_flight(Route& route, std::uint64_t after) {
  ++route.handles;  // the last of them must not take the route with it
  auto calls = route.peer->in_flight_of(route);
  std::erase_if(calls,
                [&](const auto& state) { return state->in_flight.call < after || !may_repeat(*state); });
  abandon_in_reverse(*route.peer, calls);
  for (auto& state : calls) cut_off(route, std::move(state));
  --route.handles;
}

// The same within this process. An actor that has ended gives its calls back by itself, but it may not have
// found the time to end.
void RouteTable::take_back_local(Route& route, std::uint64_t after) {
  std::vector<std::uint64_t> numbers;
  route.outstanding.each([&](OutstandingCall& one) {
    CallState* state = static_cast<QueuedCall&>(one).sent;
    if (state == nullptr || state->done() || state->in_flight.call <= after || !may_repeat(*state)) return;
    numbers.push_back(state->in_flight.call);
    requeue(route, *state);
  });
  if (numbers.empty() || lane_.stopping()) return;
  Lane& there = *route.local_lane;
  there.post_function([&there, actor = route.actor, incarnation = route.incarnation, numbers] {
    auto cell = there.actors().find(actor);
    if (cell == there.actors().end() || cell->second->identity().incarnation != incarnation) return;
    for (std::uint64_t number : numbers) cell->second->cancel(number);
  });
}

// A word about an incarnation that ended may come when the next one is known already, or its death.
void RouteTable::move_waiting(Route& route) {
  if (route.state != Route::unknown && route.state != Route::asking && !route.orphans.empty()) {
    if (route.state == Route::dead && somebody_waits(route)) observe_death(route);
    fail_orphans(route, true, route.death.get());  // nobody asks about them any more
  }
  switch (route.state) {
    case Route::unknown:
      if (!route.waiting.empty() || !route.orphans.empty()) ask(route);
      break;
    case Route::open:
    case Route::local:
      if (!route.waiting.empty()) return send_waiting(route);
      break;
    case Route::dead:
      fail_waiting(route, died_error(route.actor, route.incarnation, route.death.get()));
      break;
    case Route::asking:
    case Route::linking:
      break;
  }
  forget_if_unused(route);
}

void RouteTable::link_lost(Peer& peer, const std::string& reason) {
  for (auto at = links_.begin(); at != links_.end();) {
    if (at->second.peer == &peer)
      at = links_.erase(at);
    else
      ++at;
  }
  std::set<ActorId> left_behind;
  for (auto& [call, state] : peer.take_in_flight()) {
    Route& route = of(state->in_flight.target);
    --route.in_flight;
    route.broke = reason;
    cut_off(route, std::move(state));
    if (route.peer != &peer) left_behind.insert(route.actor);
  }
  std::vector<ActorId> affected;
  for (auto& [actor, route] : routes_) {
    if (route->peer == &peer) affected.push_back(actor);
  }
  for (ActorId actor : affected) {
    Route& route = *routes_.at(actor);
    leave_tells(route);
    route.peer = nullptr;
    route.ended = std::max(route.ended, route.incarnation);
    route.state = Route::unknown;
    if (!route.waiting.empty() || !route.orphans.empty())
      ask(route);
    else
      forget_if_unused(route);
  }
  // Their routes have gone on to a later incarnation, or are about to: the one that these calls were made to
  // has ended, and nobody will ask about it again.
  for (ActorId actor : left_behind) move_waiting(*routes_.at(actor));
}

void RouteTable::node_lost(NodeId node) {
  for (auto& [key, entry] : links_) {
    if (entry.node != node) continue;
    if (entry.peer == nullptr) {
      entry.fenced = true;
      continue;
    }
    entry.peer->drop("node " + to_string(node) + " was declared lost");
    lane_.peer_busy(*entry.peer);  // the next turn takes it out
  }
}

void RouteTable::call_ended(Route& route) {
  --route.in_flight;
  if (route.dropped) forget_if_unused(route);
}

// For an answer of the actor. A call that its caller has given up, and a ping, tell nobody.
bool RouteTable::somebody_waits(const Route& route) const {
  const CallState* ping = route.tells ? route.tells->ping.get() : nullptr;
  auto waits = [&](const CallState* state) { return state != nullptr && state != ping && !state->done(); };
  return std::any_of(route.orphans.begin(), route.orphans.end(),
                     [&](const auto& state) { return waits(state.get()); }) ||
         std::any_of(route.waiting.begin(), route.waiting.end(), [&](const auto& entry) {
           return !entry.second->is_tell() && waits(entry.second->state.get());
         });
}

void RouteTable::answer_failed(Ref<CallState> state, Error error) {
  // Its own incarnation ended while it ran the call.
  if (error.kind == ErrorKind::actor_died && error.actor == state->in_flight.target && !state->done())
    return gone(error.actor, error.incarnation, std::move(state), error);
  fail_heard(*state, std::move(error));
}

void RouteTable::fail_heard(CallState& state, Error error) {
  if (error.kind == ErrorKind::actor_died && !state.done()) {
    std::pair<ActorId, std::uint32_t> end{error.actor, error.incarnation};
    if (std::exchange(heard_, end) != end) lane_.directory().observed(error.actor, error.incarnation);
  }
  state.fail(std::move(error));
}

void RouteTable::observe_death(Route& route) {
  if (!std::exchange(route.observed, true)) lane_.directory().observed(route.actor, 0);
}

void RouteTable::fail_waiting(Route& route, const Error& why) {
  auto calls = std::move(route.waiting);
  route.waiting.clear();
  for (auto& [number, call] : calls) fail_call(route, *call, why);
}

void RouteTable::fail_orphans(Route& route, bool died, const Error* cause) {
  auto calls = std::move(route.orphans);
  route.orphans.clear();
  for (auto& state : calls) {
    if (died) {
      state->fail(died_error(route.actor, route.ended, cause));
    } else {
      std::string reason = route.broke.empty() ? "" : " (" + route.broke + ")";
      Error error = Error(ErrorKind::unavailable,
                          fmt::format("the link to actor {} broke{}; the call may or may not have run",
                                      to_string(route.actor), reason));
      error.actor = route.actor;
      error.incarnation = route.ended;
      state->fail(std::move(error));
    }
  }
}

void RouteTable::shutdown(const std::string& why) {
  Error error(ErrorKind::cancelled, why);
  for (auto& [actor, route] : routes_) {
    route->dropped = false;  // nothing is erased while this walks
    fail_waiting(*route, error);
    auto calls = std::move(route->orphans);
    for (auto& state : calls) state->fail(error);
    if (route->tells && route->tells->resting) drop_ping(*route->tells);
    route->state = Route::dead;
    route->death = std::make_shared<const Error>(error);
  }
}

}  // namespace troupe
