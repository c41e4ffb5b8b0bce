#include "troupe/handle.h"
#include "actors/api/internal/journaled_calls.h"

#include <fmt/core.h>

#include <limits>

#include "actors/api/answered.h"
#include "actors/api/call_order.h"
#include "actors/api/internal/built_in.h"
#include "actors/api/internal/lost_arguments.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/keyed_arguments.h"
#include "runtime/call/route.h"
#include "runtime/durable/durable_actor.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/user_code_scope.h"
#include "runtime/objects/losses.h"
#include "runtime/process/process.h"
#include "troupe/runtime.h"

namespace troupe::detail {

ActorRef::~ActorRef() {
  std::uint64_t lanes = lanes_.load(std::memory_order_acquire);
  if (lanes == 0 || !Process::running()) return;
  for (std::uint16_t i = 0; lanes != 0; ++i, lanes >>= 1) {
    if (!(lanes & 1)) continue;
    Lane* lane = Process::get().lane_at(i);
    if (lane == nullptr) continue;
    run_on(*lane, [lane, id = id_] { lane->routes().drop_handle(id); });
  }
}

Route& ActorRef::route(Lane& lane) {
  if (first_.load(std::memory_order_acquire) == &lane) return *first_route_;
  std::uint64_t bit = std::uint64_t{1} << lane.index();
  if (lanes_.fetch_or(bit, std::memory_order_acq_rel) & bit) return lane.routes().of(id_);
  Route& route = lane.routes().add_handle(id_);
  Lane* none = nullptr;
  if (lanes_.load(std::memory_order_acquire) == bit) {
    first_route_ = &route;
    first_.compare_exchange_strong(none, &lane, std::memory_order_release);
  }
  return route;
}

Lane& calling_lane() { return Process::get().default_lane(); }

namespace {

// A call from a thread that could not get the baton: encoded, in the order of the lane's queue.
class DeferredCall final : public LaneTask, public Pooled {
 public:
  DeferredCall(std::shared_ptr<ActorRef> actor, CallerId caller, std::unique_ptr<QueuedCall> call)
      : actor_(std::move(actor)), caller_(caller), call_(std::move(call)) {}
  void run_task() override {
    Lane& lane = *Lane::current();
    send_in_order(lane, actor_->route(lane), caller_, std::move(call_));
    delete this;
  }
  void drop_task() override {
    if (call_->state) call_->state->fail(Error(ErrorKind::cancelled, "the process is exiting"));
    delete this;
  }

 private:
  std::shared_ptr<ActorRef> actor_;
  CallerId caller_;
  std::unique_ptr<QueuedCall> call_;
};

std::unique_ptr<QueuedCall> encoded_call(CallSource& source, const CallRequest& request, CallState* state) {
  Writer args;
  source.encode(args);
  auto call = std::make_unique<QueuedCall>();
  call->request = request;
  call->args.assign(args.bytes().begin(), args.bytes().end());
  call->attachments = args.take_attachments();
  call->state = Ref<CallState>::share(state);
  return call;
}

// Returns false if no argument is a lost object that can be recomputed.
[[gnu::noinline]] bool recompute_first(Lane& lane, const std::shared_ptr<ActorRef>& actor, CallSource& source,
                                       const CallRequest& request, CallState* state) {
  ObjectList objects = objects_in_arguments(source);
  if (!has_recomputable_loss(objects)) return false;
  send_after_recomputing(lane, actor, objects, encoded_call(source, request, state));
  return true;
}

// Returns false if the call may be sent now. Waiting for an actor's exit is not ordered with calls.
[[gnu::noinline]] bool hold(Lane& lane, Route& route, bool was_on_lane, CallSource& source,
                            const CallRequest& request, CallState* state) {
  CallerId caller = current_caller(was_on_lane);
  if (!is_held(route, caller) || request.method == kVigil) return false;
  std::unique_ptr<QueuedCall> call = encoded_call(source, request, state);
  make_chain(call->chain, 0);
  send_in_order(lane, route, caller, std::move(call));
  return true;
}

class KeyedSource final : public CallSource {
 public:
  KeyedSource(CallSource& arguments, const std::string& key) : arguments_(arguments), key_(key) {}
  void encode(Writer& to) override {
    arguments_.encode(to);
    append_key(to, key_);
  }
  Invocation* make_local() override { return arguments_.make_local(); }

 private:
  CallSource& arguments_;
  const std::string& key_;
};

}  // namespace

void submit(Lane& lane, const std::shared_ptr<ActorRef>& actor, CallSource& arguments,
            const CallRequest& request, CallState* state) {
  if (!actor) throw_failure(Error(ErrorKind::invalid_argument, "cannot call a method on an empty handle"));
  KeyedSource keyed(arguments, actor->key());
  CallSource& source = actor->key().empty() ? arguments : keyed;
  if (has_lost_objects.load(std::memory_order_relaxed) &&
      recompute_first(lane, actor, source, request, state)) [[unlikely]]
    return;
  if (is_journaling() && submit_journaled(actor->id(), request, state,
                                          [&] { return encoded_call(source, request, state); })) [[unlikely]]
    return;
  Inside inside;
  if (Lane::current() == &lane) {
    Route& route = actor->route(lane);
    if (route.held && hold(lane, route, !inside.was_outside(), source, request, state)) [[unlikely]]
      return;
    lane.routes().submit(route, source, request, state);
    if (!route.waiting.empty()) lane.hurry();
    lane.publish();  // whoever calls may go on for long before it waits
    return;
  }
  if (lane.try_enter()) {
    struct Leave {
      Lane& lane;
      ~Leave() { lane.leave(); }
    } leave{lane};
    Route& route = actor->route(lane);
    if (route.held && hold(lane, route, false, source, request, state)) [[unlikely]]
      return;
    lane.routes().submit(route, source, request, state);
    return;
  }
  lane.post(new DeferredCall(actor, current_caller(false), encoded_call(source, request, state)));
}

namespace {

template <class BuiltIn>
struct EmptySource final : CallSource {
  void encode(Writer&) override {}
  Invocation* make_local() override { return new BuiltIn; }
};

}  // namespace

Invocation* decode_ping(Reader&) { return new Ping; }
Invocation* decode_exit_watch(Reader&) { return new ExitWatch; }

Future<void> ping(const std::shared_ptr<ActorRef>& actor) {
  Lane& lane = calling_lane();
  auto state = Ref<FutureState<void>>::adopt(new CallFutureState<void>(lane));
  EmptySource<Ping> source;
  CallRequest request;
  request.method = kPing;
  submit(lane, actor, source, request, state.get());
  return Future<void>(std::move(state));
}

Future<Error> end_of(const std::shared_ptr<ActorRef>& actor) {
  Lane& lane = calling_lane();
  auto call = Ref<FutureState<void>>::adopt(new CallFutureState<void>(lane));
  auto told = Ref<LaterState<Error>>::adopt(new LaterState<Error>(lane, call.get()));
  EmptySource<ExitWatch> source;
  CallRequest request;
  request.method = kVigil;
  request.retries = std::numeric_limits<int>::max();  // to the next incarnation
  submit(lane, actor, source, request, call.get());
  when_done(call, [told](const FutureState<void>& done) {
    told->follow(nullptr);
    if (told->done()) return;
    if (done.error().kind != ErrorKind::actor_died) return told->fail(done.error());
    told->value.emplace(done.error());
    told->finish_value();
  });
  return Future<Error>(Ref<FutureState<Error>>::adopt(told.leave()));
}

void submit_encoded(const std::shared_ptr<ActorRef>& actor, const CallRequest& request,
                    std::span<const std::byte> args, const Attachments* attachments, CallState* state) {
  if (!actor) throw_failure(Error(ErrorKind::invalid_argument, "cannot call a method on an empty handle"));
  Writer keyed;
  if (!actor->key().empty()) {
    keyed.append(args.data(), args.size());
    append_key(keyed, actor->key());
    args = keyed.bytes();
  }
  auto make_call = [&] {
    auto call = std::make_unique<QueuedCall>();
    call->request = request;
    call->args.assign(args.begin(), args.end());
    if (attachments != nullptr) call->attachments = std::make_unique<Attachments>(*attachments);
    call->state = Ref<CallState>::share(state);
    return call;
  };
  if (is_journaling() && submit_journaled(actor->id(), request, state, make_call)) return;
  auto call = make_call();
  // A callback of its own is a message to itself too.
  if (state == nullptr && running_actor() == actor->id()) call->chain.push_back({actor->id()});
  Lane& lane = calling_lane();
  run_on(lane, [&lane, actor, caller = current_caller(Lane::current() != nullptr), queued = call.release()] {
    Route& route = actor->route(lane);
    send_in_order(lane, route, caller, std::unique_ptr<QueuedCall>(queued));
    if (!route.waiting.empty()) lane.hurry();
    lane.publish();
  });
}

void refuse_key(const std::shared_ptr<ActorRef>& actor, const char* operation) {
  if (!actor || actor->key().empty()) return;
  throw_failure(
      Error(ErrorKind::invalid_argument,
            fmt::format("{} cannot be used on the handle of one key (\"{}\"); find(name) returns the whole "
                        "service, and context().delete_key() deletes one key",
                        operation, actor->key())));
}

Future<void> kill(ActorId actor, bool no_restart) {
  // By the time of a replay, the head may have forgotten an actor that the first run has killed.
  bool is_replayed = is_journaling() && current().cell->durable()->replaying();
  return answered<void>([&](Answer<bool> answer) {
    Process::get().kill(actor, no_restart, [is_replayed, answer = std::move(answer)](Result<bool> done) {
      answer(!done && is_replayed && done.error().kind == ErrorKind::not_found ? true : std::move(done));
    });
  });
}

Future<void> take_over(const ClassTable& table, ActorId actor, const TakeOverOptions& options) {
  expect_registered(table);
  if (options.timeout().count() <= 0) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("the timeout of take_over() must be > 0, got {}ms", options.timeout().count())));
  }
  TakeOverRequest request{actor,
                          {options.replays_journal(), options.discards_unread_state()},
                          options.timeout(),
                          options.replaces_arguments()};
  return answered<void>([&](Answer<bool> answer) { Process::get().take_over(request, std::move(answer)); });
}

}  // namespace troupe::detail
