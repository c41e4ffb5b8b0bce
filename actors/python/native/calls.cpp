#include "actors/python/native/calls.h"

#include <utility>

#include "actors/api/workers/worker_pool.h"
#include "actors/python/native/host.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/call/stream_window.h"
#include "runtime/lane/lane.h"

namespace troupe::python {
namespace {

using ActorPointer = std::shared_ptr<detail::ActorRef>;
using ValueState = Ref<Outcome::State>;

class PickledSource final : public CallSource {
 public:
  explicit PickledSource(Call& call) : call_(call) {}
  void encode(Writer& to) override { call_.write(to); }
  Invocation* make_local() override { return make_method_invocation(std::move(call_)); }

 private:
  Call& call_;
};

class TypedSource final : public CallSource {
 public:
  explicit TypedSource(const Value& arguments) : arguments_(arguments) {}
  void encode(Writer& to) override { arguments_.write(to); }
  Invocation* make_local() override { return nullptr; }  // A request with a key is always encoded.

 private:
  const Value& arguments_;
};

class TypedReplyState final : public Outcome::State {
 public:
  TypedReplyState(Lane& lane, std::shared_ptr<const TypedMethod> method)
      : FutureState(lane), method_(std::move(method)) {}

 private:
  void decode_value(Reader& reply) override { value = Value::read_typed(reply, method_, method_->result); }

  std::shared_ptr<const TypedMethod> method_;
};

// It is faster than CallFutureState, because it needs no archive.
class PickledReplyState final : public Outcome::State {
 public:
  using FutureState::FutureState;

 private:
  void decode_value(Reader& reply) override { value = Value::read(reply); }
};

CallRequest request_for(const CallOptions& options, const TypedMethod* method = nullptr) {
  CallRequest request;
  request.method = kPickledMethod;
  if (method != nullptr) request.key = method->key();
  request.retries = options.retries();
  if (options.timeout().count() > 0) request.deadline = detail::limit_after(options.timeout());
  return request;
}

std::shared_ptr<Outcome> outcome_of_call(ValueState state, Origin origin,
                                         const std::shared_ptr<Actor>& actor) {
  auto outcome = std::make_shared<Outcome>(std::move(state), origin);
  if (actor->get()->life()) outcome->keep_alive(actor);
  return outcome;
}

std::shared_ptr<Outcome> send(const std::shared_ptr<Actor>& actor, CallSource& source,
                              const CallRequest& request, Outcome::State* state, Origin origin) {
  std::shared_ptr<Outcome> outcome = outcome_of_call(ValueState::adopt(state), origin, actor);
  try {
    detail::submit(state->lane(), actor->get(), source, request, state);
  } catch (...) {
    outcome->cancel();  // Its continuation owns it.
    throw;
  }
  return outcome;
}

Future<Value> send_as_future(const ActorPointer& actor, Call& call, const CallOptions& options) {
  if (options.retry_exceptions() && options.retries() > 0) {
    Writer arguments;
    call.write(arguments);
    return detail::call_until_done<Value>(actor, request_for(options), options, std::move(arguments));
  }
  auto state = ValueState::adopt(new PickledReplyState(detail::calling_lane()));
  PickledSource source(call);
  detail::submit(state->lane(), actor, source, request_for(options), state.get());
  return Future<Value>(std::move(state));
}

// Calls `send(options)` when `ready` is. The timeout includes that wait.
template <class Ready, class Options, class Send>
ValueState send_when(Ready ready, Options options, Send send) {
  std::int64_t limit = options.timeout().count() > 0 ? detail::limit_after(options.timeout()) : 0;
  detail::fail_at(*ready.state(), limit);
  return std::move(ready)
      .then([options = std::move(options), limit, send = std::move(send)](auto&&...) mutable {
        if (limit != 0) options.timeout(detail::time_until(limit));
        return send(options);
      })
      .release();
}

using ItemQueue = Ref<detail::StreamState<StreamItem>>;

// One attempt of a generator function. It is not retried after an item, which the reader would get twice.
class ItemRelay final : public Outcome::State {
 public:
  ItemRelay(Lane& lane, detail::Piece& piece, ItemQueue items, bool has_backpressure)
      : FutureState(lane), piece_(piece), items_(std::move(items)), has_backpressure_(has_backpressure) {}
  void take_item(Reader& item) override {
    if (done()) return;
    piece_.retries = 0;
    if (has_backpressure_) {
      bytes_ += stream_item_size(item.remaining(), item.attachments());
      if (++count_ >= kStreamWindow || bytes_ >= kStreamWindowBytes)
        piece_.workers->vacate_local_slot(piece_);
    }
    items_->take_item(item);
  }

 private:
  void decode_value(Reader& /*reply*/) override { value.emplace(); }

  detail::Piece& piece_;  // It exists until this state is done.
  ItemQueue items_;
  bool has_backpressure_;
  std::uint64_t count_ = 0, bytes_ = 0;  // Of all items so far. Until they fill a window, it cannot pause.
};

class FunctionPiece final : public detail::Piece {
 public:
  static Future<Value> submit(Call call, const FunctionOptions& options, detail::WorkKind& kind,
                              bool has_lineage, ItemQueue items = nullptr) {
    Lane& lane = detail::calling_lane();
    auto* piece = new FunctionPiece(lane, std::move(call), kind);
    piece->node = piece->call_.preferred_node;
    piece->alone = static_cast<bool>(items);
    piece->items_ = std::move(items);
    if (has_lineage) piece->lineage = detail::function_lineage(options, &repeat);
    Future<Value> future(ValueState::share(piece->result_.get()));
    detail::submit_function(lane, options, piece);
    return future;
  }

  void encode(Writer& to) override { call_.write(to); }
  Invocation* make_local() override { return make_function_invocation(call_); }
  Ref<CallState> begin(Lane& lane) override {
    auto state = items_ ? Ref<CallState>::adopt(new ItemRelay(lane, *this, items_, call_.has_backpressure))
                        : Ref<CallState>::adopt(new PickledReplyState(lane));
    result_->follow(state.get());
    return state;
  }
  void settle(CallState& done) override {
    result_->follow(nullptr);
    detail::settle(*result_, static_cast<Outcome::State&>(done));
  }
  void fail(Error why) override {
    result_->follow(nullptr);
    result_->fail(std::move(why));
  }
  CallState& result() override { return *result_; }
  detail::ResultObjects outputs(CallState& succeeded) override {
    return objects_of(static_cast<Outcome::State&>(succeeded).value.value());
  }
  std::string_view dynamic_name() const override { return call_.name; }

 private:
  FunctionPiece(Lane& lane, Call call, detail::WorkKind& its_kind)
      : call_(std::move(call)),
        result_(Ref<detail::LaterState<Value>>::adopt(new detail::LaterState<Value>(lane, nullptr))) {
    method = function_method();
    kind = &its_kind;
    runs_during_methods = true;
    auto has_parts = [](const Part& definition) {
      return !std::get<std::shared_ptr<Outcome>>(definition.what)->value().parts.empty();
    };
    may_have_inputs = std::ranges::any_of(call_.arguments.at(0).parts, has_parts) ||
                      std::any_of(call_.arguments.begin() + 1, call_.arguments.end(),
                                  [](const Value& one) { return !one.parts.empty(); });
  }

  static detail::ResultObjects objects_of(const Value& value) {
    if (value.parts.empty()) return {};
    detail::ResultObjects objects = detail::objects_in(value);
    // Each of several results may be used without the others, even if only one of them has an object.
    objects.has_several_parts = !value.is_all_stored();
    return objects;
  }
  static Future<detail::ResultObjects> repeat(const FunctionOptions& options, Reader& arguments) {
    static detail::WorkKind repeated;
    return submit(Call::read(arguments), options, repeated, false).then([](const Value& value) {
      return objects_of(value);
    });
  }

  Call call_;
  Ref<detail::LaterState<Value>> result_;
  ItemQueue items_;  // It is null unless the function is a generator.
};

ValueState submit_when_ready(Call call, const FunctionOptions& options, detail::WorkKind& kind,
                             ItemQueue items) {
  Outcomes pending = call.pending();
  auto submit = [call = std::move(call), &kind,
                 items = std::move(items)](const FunctionOptions& left) mutable {
    return FunctionPiece::submit(std::move(call), left, kind, !items, items);
  };
  return pending.empty() ? submit(options).release()
                         : send_when(when_all_are_done(pending), options, std::move(submit));
}

ItemStream open_stream(const std::shared_ptr<Actor>& actor, CallSource& source, const CallOptions& options,
                       const std::shared_ptr<const TypedMethod>& method, std::uint32_t credit) {
  CallRequest request = request_for(options, method.get());
  request.credit = credit;
  auto state = Ref<detail::StreamState<StreamItem>>::adopt(
      new detail::StreamState<StreamItem>(detail::calling_lane()));
  ItemStream items{InSession(Stream<StreamItem>(state)), actor, method};
  detail::submit(state->lane(), actor->get(), source, request, state.get());
  return items;
}

// Returns nothing unless the route leads to the actor.
std::optional<ActorDescription> description_on(const Route& route) {
  ActorDescription description{route.class_name};
  if (route.state == Route::local) {
    description.python = describe_hosted_actor();
    return description;
  }
  if (route.state != Route::open) return std::nullopt;
  description.is_foreign = route.peer->place().is_foreign;
  const Interfaces* theirs = route.peer->theirs();
  const ClassInterface* found =
      theirs == nullptr
          ? nullptr
          : find_in(*theirs, route.peer->has_dynamic_classes() ? kDynamicInterface : route.class_name);
  if (found == nullptr) return description;
  for (const MethodSignature& method : found->methods) {
    if (route.peer->has_dynamic_classes())
      description.python = method.takes;
    else if (method.gives.empty())  // An earlier release lists the text of its shared methods instead.
      description.signatures.push_back(method.takes);
  }
  return description;
}

}  // namespace

void StreamItem::read(Reader& from) {
  bytes.resize(from.remaining());
  from.read(bytes.data(), bytes.size());
  if (from.attachments() != nullptr) attachments = *from.attachments();
  // Their elements may be in the frame, which is gone when the item is converted.
  if (std::ranges::any_of(attachments,
                          [](const Ref<Attachment>& one) { return one->kind() == Attachment::Kind::tensor; }))
    throw DecodeError("Python cannot read GPU tensors from a stream; return them from a method");
}

Value StreamItem::to_value(const std::shared_ptr<const TypedMethod>& method) const {
  Reader from(std::as_bytes(std::span(bytes)), &attachments);
  return method ? Value::read_typed(from, method, method->result) : Value::read(from);
}

std::shared_ptr<Outcome> call_python_actor(const std::shared_ptr<Actor>& actor, Call call,
                                           const CallOptions& options, bool is_ordered) {
  Outcomes pending = call.pending();
  if (pending.empty() && !options.retry_exceptions()) {
    PickledSource source(call);
    return send(actor, source, request_for(options), new PickledReplyState(detail::calling_lane()),
                Origin::python_actor);
  }
  if (pending.empty())
    return outcome_of_call(send_as_future(actor->get(), call, options).release(), Origin::python_actor,
                           actor);
  DuringMethods during_methods(true);
  detail::CallTurn turn(actor->get(), is_ordered);
  auto send_in_turn = [turn, callee = actor->get(), call = std::move(call)](const CallOptions& left) mutable {
    detail::CallTurn::Use use(turn);
    return send_as_future(callee, call, left);
  };
  ValueState state =
      send_when(when_all(turn.future(), when_all_are_done(pending)), options, std::move(send_in_turn));
  return outcome_of_call(std::move(state), Origin::python_actor, actor);
}

std::shared_ptr<Outcome> call_function(Call call, const FunctionOptions& options, detail::WorkKind& kind) {
  return std::make_shared<Outcome>(submit_when_ready(std::move(call), options, kind, nullptr),
                                   Origin::python_function);
}

void StreamingFunction::cancel(bool with_force) {
  if (call_ && !call_->done()) cancel_call(*call_, with_force);
}

void StreamingFunction::grant_item() {
  if (!has_backpressure_ || call_->done()) return;
  Inside inside;
  detail::run_on(call_->lane(), [call = call_] {
    std::vector<CallState*> attempts;
    if (!call->done()) call->add_needed(attempts);
    for (CallState* attempt : attempts) detail::grant_credit(*attempt, 1);
  });
}

ItemStream stream_from_function(Call call, const FunctionOptions& options, detail::WorkKind& kind) {
  bool has_backpressure = call.has_backpressure;
  DuringMethods during_methods(true);
  auto queue = ItemQueue::adopt(new detail::StreamState<StreamItem>(detail::calling_lane()));
  ItemStream items{InSession(Stream<StreamItem>(queue))};
  ValueState state = submit_when_ready(std::move(call), options, kind, queue);
  if (!state) std::unreachable();  // The static analyzer cannot tell that a new future has a state.
  items.function.emplace(StreamingFunction(Ref<CallState>::share(state.get()), has_backpressure));
  detail::when_done(state, [queue](const CallState& done) {
    done.status() == CallState::kFailed ? queue->fail(done.error()) : queue->finish_value();
  });
  return items;
}

std::shared_ptr<Outcome> call_cpp_actor(const std::shared_ptr<Actor>& actor, const Value& arguments,
                                        const CallOptions& options) {
  TypedSource source(arguments);
  return send(actor, source, request_for(options, arguments.method.get()),
              new TypedReplyState(detail::calling_lane(), arguments.method), Origin::runtime);
}

ItemStream stream_from_python_actor(const std::shared_ptr<Actor>& actor, Call call,
                                    const CallOptions& options, bool has_backpressure) {
  PickledSource source(call);
  return open_stream(actor, source, options, nullptr, has_backpressure ? kStreamWindow : kUnlimitedCredit);
}

ItemStream stream_from_cpp_actor(const std::shared_ptr<Actor>& actor, const Value& arguments,
                                 const CallOptions& options) {
  TypedSource source(arguments);
  return open_stream(actor, source, options, arguments.method, kStreamWindow);
}

// No method has an even key, so the call fails as soon as its route is open, and never reaches the actor.
ActorDescription describe_actor(const std::shared_ptr<Actor>& actor) {
  constexpr int kMaxAttempts = 5;  // The link may break before the continuation runs.
  CallRequest request;
  request.key = 2;
  for (int attempt = 1;; ++attempt) {
    auto probe =
        Ref<detail::FutureState<void>>::adopt(new detail::CallFutureState<void>(detail::calling_lane()));
    Promise<std::optional<ActorDescription>> promise;
    auto future = promise.future();
    detail::when_done(probe, [promise, callee = actor->get()](const CallState& done) mutable {
      promise.set_value(description_on(callee->route(done.lane())));
    });
    detail::submit_encoded(actor->get(), request, {}, nullptr, probe.get());
    if (std::optional<ActorDescription> description = future.get()) return *description;
    if (probe->error().kind != ErrorKind::mismatch || attempt == kMaxAttempts) throw_failure(probe->error());
  }
}

}  // namespace troupe::python
