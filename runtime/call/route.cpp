#include "runtime/call/route.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "core/codec/conversion.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/class_table.h"
#include "runtime/call/held_calls.h"
#include "runtime/call/invocation.h"
#include "runtime/call/meter.h"
#include "runtime/call/peer.h"
#include "runtime/call/route_views.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

// Of calls to durable actors: nobody dies that often.
constexpr int kEndless = std::numeric_limits<int>::max();

// A call whose time has run out is not sent: its answer might be quicker than the timer.
bool in_time(Lane& lane, CallState& state, std::int64_t deadline) {
  bool is = steady_ns() < deadline;
  if (is)
    lane.set_deadline(state, deadline);
  else
    state.fail(Error(ErrorKind::deadline_exceeded, "the deadline expired before the call was sent"));
  return is;
}

}  // namespace

void make_chain(HopList& out, std::uint64_t call_number) {
  out.clear();
  const Current& now = current();
  if (now.cell == nullptr) return;
  if (now.call != nullptr && !is_tell(*now.call)) out = now.call->chain;  // for one way nobody waits
  // A frame has no room for more, and no probe follows a longer cycle.
  if (out.size() >= kMaxChain) [[unlikely]] {
    HopList innermost;
    for (const Hop& hop : std::span(out.begin(), out.end()).last(kMaxChain / 2)) innermost.push_back(hop);
    out = std::move(innermost);
  }
  out.push_back({now.cell->identity().id, call_number});
}

Error died_error(ActorId actor, std::uint32_t incarnation, const Error* cause) {
  Error error(ErrorKind::actor_died, fmt::format("actor {} (incarnation {}) exited before it replied",
                                                 to_string(actor), incarnation));
  error.actor = actor;
  error.incarnation = incarnation;
  if (cause != nullptr) {
    error.node = cause->node;
    error.message =
        fmt::format("actor {} (incarnation {}) exited: {}", to_string(actor), incarnation, cause->message);
    error.because(*cause);
  }
  return error;
}

Route::Route(ActorId id) : actor(id) {}
Route::~Route() = default;

RouteTable::~RouteTable() = default;

Route& RouteTable::of(ActorId actor) {
  auto& slot = routes_[actor];
  if (!slot) {
    slot = std::make_unique<Route>(actor);
    has_had_routes_.store(true, std::memory_order_release);
  }
  return *slot;
}

Route* RouteTable::find(ActorId actor) {
  auto at = routes_.find(actor);
  return at == routes_.end() ? nullptr : at->second.get();
}

bool RouteTable::has_pending_calls() const {
  return std::any_of(routes_.begin(), routes_.end(), [](const auto& entry) {
    const Route& route = *entry.second;
    return !is_idle(route) || route.held || (route.state == Route::open && route.peer->backlog() > 0);
  });
}

Route& RouteTable::add_handle(ActorId actor) {
  Route& route = of(actor);
  bool known = route.state == Route::dead ||
               (route.state == Route::open && steady_ns() - route.known_since <= kRestNs);
  if (!route.resting || route.handles > 1 || !is_idle(route) || known) {
    ++route.handles;
    return route;
  }
  auto anew = std::make_unique<Route>(actor);
  anew->resting = true;
  anew->handles = 2;
  return *(routes_[actor] = std::move(anew));
}

void RouteTable::drop_handle(ActorId actor) {
  auto at = routes_.find(actor);
  if (at == routes_.end()) return;
  Route& route = *at->second;
  --route.handles;
  if (route.handles > 0) return;
  if (route.state == Route::open) return rest(route);
  route.dropped = true;
  forget_if_unused(route);
}

void RouteTable::rest(Route& route) {
  ++route.handles;
  route.resting = true;
  resting_.push_back(route.actor);
  if (resting_.size() <= kMostResting) return;
  Route& oldest = *routes_.at(resting_.front());
  resting_.pop_front();
  oldest.resting = false;
  if (--oldest.handles > 0) return;
  oldest.dropped = true;
  forget_if_unused(oldest);
}

bool RouteTable::is_idle(const Route& route) {
  return route.in_flight == 0 && route.outstanding.empty() && route.waiting.empty() &&
         route.orphans.empty() && !(route.tells && route.tells->ping) && route.state != Route::asking &&
         route.state != Route::linking;
}

void RouteTable::forget_if_unused(Route& route) {
  if (route.dropped && route.handles == 0 && is_idle(route)) routes_.erase(route.actor);
}

// ---- calls going out ----

// Nobody reads a link on which no call is in flight, and a method that computes for long keeps its lane from
// all news. Either may bring the end of the incarnation that a call is about to be sent to.
void RouteTable::catch_up(Route& route) {
  bool behind = lane_.catch_up();
  if (route.state == Route::open) read(*route.peer, behind);
}

void RouteTable::read(Peer& peer, bool behind) {
  if (behind) peer.on_ready(true);
  peer.receive_all();
}

void RouteTable::submit(Route& route, CallSource& source, const CallRequest& request, CallState* state) {
  if (lane_.behind() || (route.state == Route::open && route.peer->is_unread())) catch_up(route);
  std::uint64_t number = lane_.next_call_number();
  if (state != nullptr) {
    state->in_flight.call = number;
    state->in_flight.target = route.actor;
    if (request.deadline != 0 && !in_time(lane_, *state, request.deadline)) return;
  }
  try {
    if (std::uint64_t arrow = arrow_to(route.actor)) [[unlikely]] {
      CallRequest traced = request;
      traced.trace = arrow;
      return dispatch(route, source, traced, number, state);
    }
    dispatch(route, source, request, number, state);
  } catch (...) {  // from the encoding of an argument
    if (state != nullptr) lane_.forget_deadline(*state);
    throw;
  }
}

void RouteTable::dispatch(Route& route, CallSource& source, const CallRequest& request, std::uint64_t number,
                          CallState* state) {
  bool open = route.state == Route::open;
  bool once = request.retries == 0 && !route.durable;  // it will not be sent again
  const CallRequest* asked = &request;
  std::optional<CallRequest> translated;
  if ((open || route.state == Route::local) && !fits(route, request)) [[unlikely]] {
    auto there = method_there(route, request);
    if (!there) {
      HopList chain;
      make_chain(chain, number);
      return state != nullptr ? state->fail(there.error()) : tell_lost(route, chain, there.error());
    }
    if (!fits(route, request)) asked = &translated.emplace(request.numbered(there->number, there->result));
    if (there->arguments != nullptr) once = false;  // send() converts them.
  }
  if (open && once) {
    scratch_.clear();
    scratch_.set_sharing(route.peer->shares());
    source.encode(scratch_);
    HopList chain;
    make_chain(chain, number);
    auto attachments = scratch_.take_attachments();
    open = route.peer->call(route, *asked, scratch_.bytes(), chain, state, nullptr, attachments.get());
    scratch_.trim(1 << 20);
    if (open) return;
  }
  if (route.state == Route::local && once && asked == &request) {
    HopList chain;
    make_chain(chain, number);
    send_local(route, source.make_local(), request, std::move(chain), state);
    return;
  }
  if (route.state == Route::dead) {
    if (state != nullptr) {
      observe_death(route);
      state->fail(died_error(route.actor, route.incarnation, route.death.get()));
    }
    return;
  }
  auto call = std::make_unique<QueuedCall>();
  call->number = number;
  call->request = request;
  scratch_.clear();
  scratch_.set_sharing(false);
  source.encode(scratch_);
  call->args.assign(scratch_.bytes().begin(), scratch_.bytes().end());
  call->attachments = scratch_.take_attachments();
  scratch_.trim(1 << 20);
  make_chain(call->chain, number);
  call->state = Ref<CallState>::share(state);
  // A link that is ending takes nothing: the call waits, in its order, for what the loss brings.
  if ((open || route.state == Route::local) && send(route, *call))
    retain(route, std::move(call));
  else
    enqueue(route, std::move(call));
}

void RouteTable::forget_if_unused(ActorId actor) {
  if (auto at = routes_.find(actor); at != routes_.end()) forget_if_unused(*at->second);
}

void RouteTable::retain(Route& route, std::unique_ptr<QueuedCall> call) {
  if (!call->state || call->state->done() || call->request.retries == 0) return;
  if (!call->listed()) route.outstanding.add(*call);
  Ref<CallState> holder = std::move(call->state);  // no cycle of references
  call->state = nullptr;
  call->sent = holder.get();
  holder->in_flight.retained = std::move(call);
}

// A call to a durable actor keeps its number when it is sent again.
CallNumber RouteTable::number(Route& route, QueuedCall& call) {
  if (!call.state) await_confirmation(route, call);
  if (!call.listed()) {
    call.request.retries = kEndless;
    route.outstanding.add(call);
  }
  CallNumber number = call.given_number;
  if (number.caller == 0) {
    number.caller = caller_id(lane_.directory().self(), lane_.index());
    number.sequence = call.number;
    number.floor = std::min(call.number, route.outstanding.floor(call.number));
  }
  number.resends =
      static_cast<std::uint8_t>(std::min(number.resends + (kEndless - call.request.retries), 255));
  return number;
}

void RouteTable::submit_encoded(Route& route, std::unique_ptr<QueuedCall> call) {
  CallState* state = call->state.get();
  if (state != nullptr && state->done()) return;
  // As catch_up(), but this is a task itself, and those behind it keep their order.
  if (route.state == Route::open && (lane_.behind() || route.peer->is_unread()))
    read(*route.peer, lane_.behind());
  call->number = lane_.next_call_number();
  if (!call->chain.empty()) call->chain.back().call = call->number;
  call->request.trace = arrow_to(route.actor);
  if (state != nullptr) {
    state->in_flight.call = call->number;
    state->in_flight.target = route.actor;
    if (call->request.deadline != 0 && !in_time(lane_, *state, call->request.deadline)) return;
  }
  if (route.state == Route::dead) {
    if (state != nullptr) {
      observe_death(route);
      state->fail(died_error(route.actor, route.incarnation, route.death.get()));
    }
  } else if ((route.state == Route::open || route.state == Route::local) && send(route, *call)) {
    retain(route, std::move(call));
  } else {
    enqueue(route, std::move(call));
  }
}

void RouteTable::enqueue(Route& route, std::unique_ptr<QueuedCall> call) {
  // shutdown() has closed only the routes that existed then, and nothing would end this call.
  if (lane_.is_disconnected())
    return fail_call(route, *call, Error(ErrorKind::cancelled, "the process is exiting"));
  if (route.waiting.size() >= kMostWaiting) {
    return fail_call(
        route, *call,
        Error(ErrorKind::overloaded, fmt::format("the limit of {} pending calls to actor {} was reached",
                                                 kMostWaiting, to_string(route.actor))));
  }
  std::uint64_t number = call->number;
  bool to_itself = sender_of(call->chain) == route.actor;
  route.waiting.emplace(number, std::move(call));
  if (route.state == Route::unknown)
    ask(route);
  else if (route.state == Route::open)
    lane_.peer_busy(*route.peer);  // closed: the next turn takes it out
  if (to_itself) send_to_itself(route.actor);
}

void RouteTable::fail_call(Route& route, QueuedCall& call, Error why) {
  if (call.state)
    call.state->fail(std::move(why));
  else
    tell_lost(route, call.chain, why);
}

Result<CallRequest> RouteTable::translate(Route& route, const QueuedCall& call,
                                          std::optional<std::vector<std::byte>>& converted) {
  auto there = method_there(route, call.request);
  if (!there) return there.error();
  // Within a process, a result is moved to its caller without an encoding that could be converted.
  bool is_result_read = !call.is_tell() && !(call.barrier && call.request.key != 0);
  if (there->result != nullptr && route.state == Route::local && is_result_read) {
    return Error(
        ErrorKind::mismatch,
        fmt::format("a method of class {} returns other fields than its caller in the same process expects",
                    route.class_name));
  }
  if (there->arguments != nullptr) {
    auto bytes = there->arguments->convert(call.args, call.request.may_drop_fields, call.attachments.get());
    if (!bytes) return bytes.error();
    converted = std::move(*bytes);
  }
  return call.request.numbered(there->number, call.is_tell() ? nullptr : there->result);
}

bool RouteTable::send(Route& route, QueuedCall& call) {
  if (call.state && call.state->done()) return true;
  if (call.barrier && *call.barrier) {
    fail_call(route, call, **call.barrier);
    return true;
  }
  if (route.durable && call.attachments) {
    // Its journal keeps arguments longer than any object lives.
    fail_call(route, call,
              Error(ErrorKind::invalid_argument,
                    "calls to a durable actor cannot contain object references, slices or GPU tensors; use "
                    "their values"));
    return true;
  }
  const CallRequest* asked = &call.request;
  std::optional<CallRequest> translated;
  std::optional<std::vector<std::byte>> converted;
  if (!fits(route, call.request)) [[unlikely]] {
    auto there = translate(route, call, converted);
    if (!there) {
      // The call is not sent, so no reply would reveal that the actor has left for another build.
      lane_.directory().check_incarnation(route.actor, route.incarnation);
      if (call.barrier && call.is_tell())
        call.barrier->emplace(ErrorKind::unavailable, there.error().message);
      fail_call(route, call, there.error());
      return true;
    }
    asked = &translated.emplace(*there);
  }
  std::span<const std::byte> args = converted ? *converted : call.args;
  CallNumber number;
  if (route.durable) number = this->number(route, call);
  if (route.state == Route::open && route.durable) {
    return route.peer->call(route, *asked, args, call.chain, call.state.get(), &number);
  }
  if (route.state == Route::open) {
    return route.peer->call(route, *asked, args, call.chain, call.state.get(), nullptr,
                            call.attachments.get());
  }
  // Within the process, encoded: the class's table decodes it on this side.
  Invocation* invocation = nullptr;
  try {
    Reader reader(args, call.attachments.get());
    const MethodEntry* method = find_method(*route.local_table, asked->method);
    if (method == nullptr) throw DecodeError("the class has no such method");
    invocation = method->decode(reader);
  } catch (...) {
    fail_call(route, call, codec_error(ErrorKind::internal, "the arguments could not be decoded"));
    return true;
  }
  auto once = route.durable ? std::make_unique<OnceCall>(number, args) : nullptr;
  send_local(route, invocation, *asked, call.chain, call.state.get(), std::move(once));
  return true;
}

void RouteTable::send_local(Route& route, Invocation* call, const CallRequest& request, HopList chain,
                            CallState* state, std::unique_ptr<OnceCall> once) {
  call->once = std::move(once);
  call->state = Ref<CallState>::share(state);
  if (state != nullptr) {
    call->states_lane = &state->lane();
    state->in_flight.lane = route.local_lane;
    state->in_flight.incarnation = route.incarnation;
  }
  call->one_way = state == nullptr;
  call->call_number = state != nullptr ? state->in_flight.call : 0;
  call->method = request.method;
  call->target = route.actor;
  call->incarnation = route.incarnation;
  call->deadline = request.deadline;
  call->credit = request.credit;
  call->trace = request.trace;
  call->chain = std::move(chain);
  call->from = &lane_;
  // Where it is not any more it comes back from there, as it would from another lane: after the caller has
  // kept what it takes to send it again.
  if (route.local_lane != &lane_ || !call->try_arrive(lane_)) route.local_lane->post(call);
}

void RouteTable::send_waiting(Route& route) {
  auto calls = std::move(route.waiting);
  route.waiting.clear();
  ++route.handles;  // a call that turns out to be in the wrong place must not take the route with it
  for (auto& [number, call] : calls) {
    if ((route.state != Route::open && route.state != Route::local) || !send(route, *call)) {
      route.waiting.emplace(number, std::move(call));
      continue;
    }
    retain(route, std::move(call));
  }
  --route.handles;
  if (route.state == Route::unknown && !route.waiting.empty()) ask(route);
  forget_if_unused(route);
}

void RouteTable::abandon(CallState& state, const Error& why) {
  if (state.done()) return;
  auto holder = Ref<CallState>::share(&state);
  ActorId target = state.in_flight.target;
  std::uint64_t number = state.in_flight.call;
  if (Peer* peer = state.in_flight.peer) peer->abandon(state);
  state.fail(why);
  auto at = routes_.find(target);
  bool waited = at != routes_.end() && at->second->waiting.erase(number) > 0;
  if (at != routes_.end()) forget_if_unused(*at->second);
  Lane* there = state.in_flight.lane;
  if (waited || there == nullptr || lane_.stopping()) return;
  auto cancel = [there, target, number] {
    auto cell = there->actors().find(target);
    if (cell != there->actors().end()) cell->second->cancel(number);
  };
  if (there == &lane_)
    cancel();
  else
    there->post_function(cancel);
}

void RouteTable::grant(CallState& state, std::uint32_t items) {
  if (state.in_flight.peer != nullptr) {
    state.in_flight.peer->grant(state, items);
    return;
  }
  Lane* there = state.in_flight.lane;
  if (there == nullptr) return;
  auto give = [there, target = state.in_flight.target, number = state.in_flight.call, items] {
    auto cell = there->actors().find(target);
    if (cell != there->actors().end()) cell->second->grant(number, items);
  };
  if (there == &lane_)
    give();
  else
    there->post_function(give);
}

void RouteTable::probe(const CallState& state, HopList path) {
  if (state.in_flight.peer != nullptr) return state.in_flight.peer->probe(state, path);
  Lane* there = state.in_flight.lane;
  if (there == nullptr) return;
  there->post_function(
      [there, target = state.in_flight.target, number = state.in_flight.call, path = std::move(path)] {
        auto cell = there->actors().find(target);
        if (cell != there->actors().end()) cell->second->probed(number, path);
      });
}

}  // namespace troupe
