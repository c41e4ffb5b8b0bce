// Routes: one-way messages, and what becomes of those that may be lost.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/encoded_call.h"
#include "runtime/call/held_calls.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

class PingState final : public CallState {
 public:
  using CallState::CallState;

 private:
  void decode_value(Reader&) override {}
};

class PingEnded final : public Runnable {
 public:
  PingEnded(RouteTable& table, ActorId actor) : table_(table), actor_(actor) {}
  void run() override {
    table_.ping_ended(actor_);
    delete this;
  }
  void discard() override { delete this; }

 private:
  RouteTable& table_;
  ActorId actor_;
};

constexpr std::int64_t kPingAgainNs = 1'000'000'000;  // after one was refused

// 0: the driver, or none of it is on this lane.
std::uint32_t incarnation_here(Lane& lane, ActorId actor) {
  if (!actor) return 0;
  const ActorCell* running = current().cell;
  if (running != nullptr && running->identity().id == actor) return running->identity().incarnation;
  auto at = lane.actors().find(actor);
  return at == lane.actors().end() ? 0 : at->second->identity().incarnation;
}

}  // namespace

void RouteTable::tell_sent(Route& route, const CallRequest& request, std::span<const Hop> chain) {
  if (request.ping == CallRequest::kNoPing) return;
  if (!route.tells) route.tells = std::make_unique<Tells>();
  route.tells->method = request.ping;
  ActorId sender = sender_of(chain);
  route.tells->count.sent({sender, incarnation_here(lane_, sender)});
  ping(route);
}

// A one-way message to a durable actor travels as a call, so that it is sent again until it has run.
void RouteTable::await_confirmation(Route& route, QueuedCall& tell) {
  ActorId sender = sender_of(tell.chain);
  ++route.handles;
  auto ended = [this, &route, sender,
                incarnation = incarnation_here(lane_, sender)](const EncodedCall& call) {
    // An actor of an earlier release replies with the method's exception, which is no loss.
    bool is_lost = call.status() == CallState::kFailed && call.error().kind != ErrorKind::actor_error;
    Hop from{sender};
    if (is_lost && incarnation_here(lane_, sender) == incarnation) tell_lost(route, {&from, 1}, call.error());
    drop_handle(route.actor);
  };
  tell.state = Ref<CallState>::adopt(EncodedCall::make(lane_, ended).leave());
  tell.state->in_flight.call = tell.number;
  tell.state->in_flight.target = route.actor;
  tell.given_number.is_tell = true;
}

void RouteTable::tell_lost(Route& route, std::span<const Hop> chain, const Error& why) {
  // Of an actor that is dead for good its owner hears anyway.
  if (route.state == Route::dead || why.kind == ErrorKind::cancelled) return;
  tell_lost(route.actor, chain, why);
}

void RouteTable::tell_lost(ActorId actor, std::span<const Hop> chain, const Error& why) {
  lane_.directory().lost(sender_of(chain), actor, 1, why);
}

void RouteTable::tell_refused(ActorId actor, const Error& why) {
  auto at = routes_.find(actor);
  OneWays::Sender sender;
  if (at != routes_.end() && at->second->tells) sender = at->second->tells->count.refused();
  lane_.directory().lost(sender.actor, actor, 1, why);
}

CallState& RouteTable::new_ping(Route& route) {
  Tells& tells = *route.tells;
  tells.ping = Ref<CallState>::adopt(new PingState(lane_));
  tells.ping->in_flight.call = lane_.next_call_number();
  tells.ping->in_flight.target = route.actor;
  tells.ping->set_continuation(new PingEnded(*this, route.actor));
  return *tells.ping;
}

void RouteTable::ping(Route& route) {
  if (!route.tells || route.state != Route::open || !route.tells->count.begin_ping()) return;
  CallRequest request;
  request.method = route.tells->method;
  if (route.peer->call(route, request, {}, {}, &new_ping(route))) return;
  route.tells->ping = nullptr;  // the link is ending, and its loss will be told
  route.tells->count.not_sent();
}

void RouteTable::ping_ended(ActorId actor) {
  auto at = routes_.find(actor);
  if (at == routes_.end() || !at->second->tells) return;
  Route& route = *at->second;
  Tells& tells = *route.tells;
  if (!tells.ping || !tells.ping->done()) return;
  Ref<CallState> ended = std::move(tells.ping);
  tells.ping = nullptr;
  if (ended->status() == CallState::kValue) {
    tells.count.answered();
  } else if (std::exchange(tells.resting, false)) {
    tells.count.not_sent();
  } else if (ended->error().kind == ErrorKind::overloaded) {
    // What was told may still run, and must not count as lost when the incarnation ends some day.
    tells.resting = true;
    return lane_.set_deadline(new_ping(route), steady_ns() + kPingAgainNs);
  } else {
    bool told = route.state != Route::dead && !tells.final && ended->error().kind != ErrorKind::cancelled;
    for (auto& [sender, count] : tells.count.take_lost()) {
      // The next incarnation of a sender is not to blame.
      if (incarnation_here(lane_, sender.actor) != sender.incarnation) continue;
      if (told) lane_.directory().lost(sender.actor, actor, count, ended->error());
    }
  }
  ping(route);
  forget_if_unused(route);
}

void RouteTable::drop_ping(Tells& tells) {
  if (std::exchange(tells.resting, false)) lane_.forget_deadline(*tells.ping);
  tells.ping = nullptr;
}

void RouteTable::leave_tells(Route& route) {
  if (!route.tells) return;
  Tells& tells = *route.tells;
  const CallState* ping = tells.ping.get();
  // ping_ended may have yet to run: what the ping has told is of the time before.
  bool answered = ping != nullptr && ping->status() == CallState::kValue;
  bool refused =
      ping != nullptr && ping->status() == CallState::kFailed && ping->error().kind == ErrorKind::overloaded;
  if (answered) tells.count.answered();
  if (refused || tells.resting) tells.count.not_sent();
  if (answered || refused || tells.resting) drop_ping(tells);
  if (tells.count.cut_off()) route.orphans.push_back(Ref<CallState>::share(&new_ping(route)));
}

void RouteTable::tell_came_back(ActorId actor, std::uint32_t incarnation, std::span<const Hop> chain) {
  Route& route = of(actor);
  ++route.handles;
  gone(actor, incarnation, nullptr, Error());
  if (--route.handles == 0) route.dropped = true;  // nobody else will let go of it
  bool open = route.state == Route::unknown || route.state == Route::asking;
  if (!open) {  // another one is there already, or none will be
    tell_lost(route, chain,
              Error(ErrorKind::actor_died,
                    fmt::format("incarnation {} exited before receiving the message", incarnation)));
  } else {
    route.ended = std::max(route.ended, incarnation);
    route.incarnation = std::max(route.incarnation, incarnation);
    if (!route.tells) route.tells = std::make_unique<Tells>();
    ActorId sender = sender_of(chain);
    if (route.tells->count.came_back({sender, incarnation_here(lane_, sender)}))
      route.orphans.push_back(Ref<CallState>::share(&new_ping(route)));
    if (route.state == Route::unknown) ask(route);
  }
  forget_if_unused(route);
}

}  // namespace troupe
