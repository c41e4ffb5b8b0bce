// Handle<T>: the address of an actor of class T, or of one derived from it, wherever it lives. Copyable, an
// argument and a result of calls; any thread. Calls of one thread run in the order they were made, also
// when their arguments are futures. A handle keeps its actor alive only if that was spawned
// with ActorOptions::ends_with_handles().
#pragma once

#include <algorithm>
#include <compare>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "runtime/call/call_request.h"
#include "troupe/detail/arguments.h"
#include "troupe/detail/method.h"
#include "troupe/detail/object_origin.h"
#include "troupe/detail/own.h"
#include "troupe/detail/table_of.h"
#include "troupe/options.h"

namespace troupe {

namespace detail {

// What handles of one actor share: its id, and which lanes keep a route for it.
class ActorRef {
 public:
  // `life`: an object whose references are counted, for an actor that ends with its handles.
  explicit ActorRef(ActorId id, Ref<ObjectHandle> life = nullptr) : id_(id), life_(std::move(life)) {}
  // One key of a service. `id` is that of the key's partition.
  ActorRef(ActorId id, Ref<ObjectHandle> life, std::string key)
      : id_(id), life_(std::move(life)), key_(std::move(key)) {}
  ActorRef(const ActorRef&) = delete;
  ~ActorRef();
  ActorId id() const { return id_; }
  const std::string& key() const { return key_; }
  const Ref<ObjectHandle>& life() const { return life_; }
  Route& route(Lane& lane);  // under the lane's baton

 private:
  ActorId id_;
  Ref<ObjectHandle> life_;
  std::string key_;
  std::atomic<Lane*> first_{nullptr};
  Route* first_route_ = nullptr;
  std::atomic<std::uint64_t> lanes_{0};
};

// In a serialized handle, this bit of the ID says that the index of an attachment follows, or else
// kKeyFollows.
inline constexpr std::uint64_t kHandleHasMore = std::uint64_t{1} << 63;
inline constexpr std::uint32_t kKeyFollows = 0xffffffff;

// Throws InvalidArgument if the handle is that of one key.
void refuse_key(const std::shared_ptr<ActorRef>& actor, const char* operation);

// The lane that carries a call made now by this thread.
Lane& calling_lane();
// Hands the call to the lane: at once when this thread holds or gets its baton, else encoded, as a task.
void submit(Lane& lane, const std::shared_ptr<ActorRef>& actor, CallSource& source,
            const CallRequest& request, CallState* state);

// Follows the actor through its restarts.
Future<Error> end_of(const std::shared_ptr<ActorRef>& actor);
// Answers in its turn, once the actor is there.
Future<void> ping(const std::shared_ptr<ActorRef>& actor);

// A call whose arguments are encoded already, and may be sent again; `state` null: one way.
void submit_encoded(const std::shared_ptr<ActorRef>& actor, const CallRequest& request,
                    std::span<const std::byte> args, const Attachments* attachments, CallState* state);

// A call that is made again also when the method has thrown.
template <class R>
class Repeated : public std::enable_shared_from_this<Repeated<R>> {
 public:
  Repeated(std::shared_ptr<ActorRef> actor, CallRequest request, int retries, Writer args)
      : actor_(std::move(actor)),
        request_(request),
        left_(retries),
        args_(std::move(args)),
        result_(Ref<LaterState<R>>::adopt(new LaterState<R>(calling_lane(), nullptr))) {}

  Future<R> future() const { return Future<R>(Ref<FutureState<R>>::share(result_.get())); }
  void call() {
    auto tried = Ref<FutureState<R>>::adopt(new CallFutureState<R>(result_->lane()));
    result_->follow(tried.get());
    submit_encoded(actor_, request_, args_.bytes(), args_.attachments(), tried.get());
    when_done(tried, [self = this->shared_from_this()](FutureState<R>& done) { self->ended(done); });
  }

 private:
  void ended(FutureState<R>& done) {
    result_->follow(nullptr);
    bool threw = done.status() == CallState::kFailed && done.error().kind == ErrorKind::actor_error;
    if (threw && left_-- > 0 && !result_->done()) return call();
    settle(*result_, done);
  }

  std::shared_ptr<ActorRef> actor_;
  CallRequest request_;
  int left_;
  Writer args_;
  Ref<LaterState<R>> result_;
};

template <class R>
Future<R> call_until_done(const std::shared_ptr<ActorRef>& actor, CallRequest request,
                          const CallOptions& options, Writer args) {
  request.retries = options.retries();
  if (options.timeout().count() > 0) request.deadline = limit_after(options.timeout());
  auto all = std::make_shared<Repeated<R>>(actor, request, options.retries(), std::move(args));
  auto future = all->future();
  all->call();
  return future;
}

template <class T, auto M, class... A>
class TypedSource final : public CallSource {
 public:
  using Arguments = typename MethodTraits<decltype(M)>::Arguments;
  explicit TypedSource(Arguments&& arguments) : arguments_(std::move(arguments)) {}
  void encode(Writer& to) override { encode_tuple(to, arguments_); }
  Invocation* make_local() override {
    own_each(arguments_);
    return new InvocationOf<T, M>(std::move(arguments_));
  }

 private:
  Arguments arguments_;
};

// Whether all methods that T's description lists have their like in D's.
template <class D, auto... M>
constexpr bool answers_all(MethodList<M...>) {
  auto in = []<auto... N>(std::string_view name, MethodList<N...>) {
    return ((method_name<N>() == name) || ...);
  };
  return (in(method_name<M>(), typename DescriptionOf<D>::Listed{}) && ...);
}

// Of a plain call(): what only options ask for is not compiled for it.
struct NoOptions : CallOptions {};

template <class T, class D>
concept BaseOf = !std::is_same_v<T, D> && std::is_base_of_v<T, D>;

}  // namespace detail

template <class T>
class Handle {
 public:
  Handle() = default;  // of no actor; only assignment is allowed
  explicit Handle(ActorId id) : actor_(std::make_shared<detail::ActorRef>(id)) {}
  explicit Handle(std::shared_ptr<detail::ActorRef> actor) : actor_(std::move(actor)) {}
  // Of an actor of a class derived from T, whose description lists the methods that T's does.
  template <class D>
    requires detail::BaseOf<T, D>
  Handle(const Handle<D>& other) : actor_(other.actor_) {
    static_assert(detail::answers_all<D>(typename detail::DescriptionOf<T>::Listed{}),
                  "list all methods of the base class in the description of the derived one too");
    static_cast<void>(&detail::Named<T>::entry);
    static_cast<void>(&detail::Named<D>::entry);
  }

  ActorId id() const { return actor_ ? actor_->id() : ActorId{}; }
  // It is empty unless the handle comes from find(name, key). The keys of one partition share their id().
  std::string_view key() const { return actor_ ? actor_->key() : std::string_view(); }
  explicit operator bool() const { return actor_ != nullptr; }
  bool operator==(const Handle& other) const { return id() == other.id() && key() == other.key(); }
  std::strong_ordering operator<=>(const Handle& other) const {
    return id() != other.id() ? id() <=> other.id() : key() <=> other.key();
  }

  // Future<R> of the method's result; Stream<V> for a method that returns Generator<V>.
  template <auto M, class... A>
  detail::CallResult<M> call(A&&... arguments) const {
    return call_with<M>(detail::NoOptions(), std::forward<A>(arguments)...);
  }
  // The same with arguments in braces: call<&Table::fill>({1, 2, 3}).
  template <auto M>
    requires(detail::arity<M> == 1)
  detail::CallResult<M> call(detail::Braced<detail::Nth<M, 0>> a) const {
    return call_with<M>(detail::NoOptions(), std::move(a.value));
  }
  template <auto M>
    requires(detail::arity<M> == 2)
  detail::CallResult<M> call(detail::Braced<detail::Nth<M, 0>> a, detail::Braced<detail::Nth<M, 1>> b) const {
    return call_with<M>(detail::NoOptions(), std::move(a.value), std::move(b.value));
  }
  template <auto M>
    requires(detail::arity<M> == 3)
  detail::CallResult<M> call(detail::Braced<detail::Nth<M, 0>> a, detail::Braced<detail::Nth<M, 1>> b,
                             detail::Braced<detail::Nth<M, 2>> c) const {
    return call_with<M>(detail::NoOptions(), std::move(a.value), std::move(b.value), std::move(c.value));
  }
  // One way: no result, no retries. One that may be lost is a failure of this actor or program (on_failure).
  // A durable actor gets it exactly once.
  template <auto M, class... A>
  void tell(A&&... arguments) const {
    check<M>();
    using Source = detail::TypedSource<T, M>;
    Source source(detail::to_parameters<typename Source::Arguments>(std::forward<A>(arguments)...));
    CallRequest request = request_of<M>();
    request.ping = kPing;
    detail::submit(detail::calling_lane(), actor_, source, request, nullptr);
  }

  // handle.with(CallOptions().timeout(2s).retries(3)).call<&T::method>(…); may be kept for all calls that
  // are to be made so.
  class Bound {
   public:
    Bound(Handle handle, CallOptions options) : handle_(std::move(handle)), options_(options) {}
    template <auto M, class... A>
    detail::CallResult<M> call(A&&... arguments) const {
      return handle_.template call_with<M>(options_, std::forward<A>(arguments)...);
    }

   private:
    Handle handle_;
    CallOptions options_;
  };
  Bound with(CallOptions options) const { return {*this, options}; }

  // Done when the actor has been created and has served all calls made before; fails with why it could not
  // be.
  Future<void> ready() const { return detail::ping(actor_); }

  // Done when the actor has ended for good, whatever ended it, and tells how. Cancel it when that is of no
  // interest any more.
  Future<Error> ended() const { return detail::end_of(actor_); }

  // A method of this actor as a value, which may be an argument: callback.h.
  template <auto M>
  auto bind() const;

  // Ends the actor; calls in flight fail with ActorDied. kill() deletes a durable actor's state. With restart
  // it is made again if it has restarts left.
  Future<void> kill() const { return kill_as(true); }
  Future<void> restart() const { return kill_as(false); }
  // Restarts a detached actor of a shared class with this program's build, unless it runs that already. A
  // durable actor keeps its state, and calls to it wait meanwhile. If the new build cannot start, the old one
  // keeps serving, and the future fails with the cause. The actor also takes the options that this program
  // has passed to get_or_create(), and its durable children and all of its keys follow it.
  Future<void> take_over(const TakeOverOptions& options = {}) const;

  template <class Archive>
  void save(Archive& archive) const {
    if (!key().empty())
      return static_cast<void>(
          archive(id().value | detail::kHandleHasMore, detail::kKeyFollows, actor_->key()));
    if constexpr (requires { archive.writer(); }) {
      if (actor_ && actor_->life()) {
        archive(id().value | detail::kHandleHasMore);
        archive(static_cast<std::uint32_t>(archive.writer().attach(attachment())));
        return;
      }
    }
    archive(id().value);
  }
  template <class Archive>
  void load(Archive& archive) {
    ActorId id;
    archive(id.value);
    Ref<ObjectHandle> life;
    std::string key;
    if (id.value & detail::kHandleHasMore) {
      id.value &= ~detail::kHandleHasMore;
      std::uint32_t place = 0;
      archive(place);
      if (place == detail::kKeyFollows)
        archive(key);
      else if constexpr (requires { archive.reader(); })
        life = Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(&archive.reader().attachment(place)));
    }
    actor_ = id ? std::make_shared<detail::ActorRef>(id, std::move(life), std::move(key)) : nullptr;
  }
  static std::string structure() { return "handle"; }
  const std::shared_ptr<detail::ActorRef>& actor_ref() const { return actor_; }  // For the runtime.

 private:
  template <class>
  friend class Handle;

  Ref<Attachment> attachment() const { return Ref<Attachment>::share(actor_->life().get()); }

  template <auto M>
  static constexpr std::uint16_t ordinal =
      static_cast<std::uint16_t>(detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{}));
  template <auto M>
  static CallRequest request_of() {
    CallRequest request;
    request.method = ordinal<M>;
    request.of = &detail::face_of<T>;
    request.type = &detail::method_type<M>;
    return request;
  }

  template <auto M>
  static void check() {
    static_assert(is_described<T>,
                  "describe the class: template <> inline constexpr auto troupe::actor<T> = …");
    if constexpr (is_described<T>) {
      static_assert(detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{}) >= 0,
                    "this method is not in the class's list: add it to .methods<…>() of troupe::actor<T>");
    }
  }

  template <auto M, class Options, class... A>
  detail::CallResult<M> call_with(const Options& options, A&&... arguments) const {
    check<M>();
    using Traits = detail::MethodTraits<decltype(M)>;
    if constexpr ((detail::is_waited<A> || ...)) {
      static_assert(!detail::Outcome<typename Traits::Returned>::streams,
                    "the arguments of a stream cannot be futures: get() them first");
      return detail::when_there<M>(
          detail::CallTurn(actor_), options,
          [handle = *this](const Options& left, auto&&... value) {
            return handle.template call_with<M>(left, std::forward<decltype(value)>(value)...);
          },
          std::forward<A>(arguments)...);
    } else {
      return call_now<M>(options,
                         detail::to_parameters<typename Traits::Arguments>(std::forward<A>(arguments)...));
    }
  }

  template <auto M, class Options, class Arguments>
  detail::CallResult<M> call_now(const Options& options, Arguments values) const {
    using Source = detail::TypedSource<T, M>;
    using Outcome = detail::Outcome<typename detail::MethodTraits<decltype(M)>::Returned>;
    using Value = typename Outcome::Value;
    constexpr bool kMayRepeat = !Outcome::streams && !std::is_same_v<Options, detail::NoOptions>;
    if constexpr (kMayRepeat && detail::may_hold_objects<Value>()) {
      if (options.recompute() > 0) return call_recomputed<M, Value>(options, std::move(values));
    }
    if constexpr (kMayRepeat) {
      if (options.retry_exceptions() && options.retries() > 0) {
        Writer args;
        detail::encode_tuple(args, values);
        return detail::call_until_done<Value>(actor_, request_of<M>(), options, std::move(args));
      }
    }
    Source source(std::move(values));
    CallRequest request = request_of<M>();
    request.retries = options.retries();
    if (options.timeout().count() > 0) request.deadline = detail::limit_after(options.timeout());
    Lane& lane = detail::calling_lane();
    if constexpr (Outcome::streams) {
      request.credit = kStreamWindow;
      auto state = Ref<detail::StreamState<Value>>::adopt(new detail::StreamState<Value>(lane));
      detail::submit(lane, actor_, source, request, state.get());
      return Stream<Value>(std::move(state));
    } else {
      auto state = Ref<detail::FutureState<Value>>::adopt(new detail::CallFutureState<Value>(lane));
      detail::submit(lane, actor_, source, request, state.get());
      return Future<Value>(std::move(state));
    }
  }

  template <auto M, class Value, class Arguments>
  Future<Value> call_recomputed(CallOptions options, Arguments arguments) const {
    int times = options.recompute();
    options.recompute(0);
    // What took the object may be about to take the actor too.
    CallOptions again = CallOptions(options).retries(std::max(options.retries(), times));
    auto repeat = [handle = *this, again](Reader& from) {
      return handle.template call_now<M>(again, detail::decode_tuple<Arguments>(from)).then([](Value result) {
        return detail::objects_in(result);
      });
    };
    auto encoded =
        std::make_shared<detail::EncodedArguments>([&](Writer& to) { detail::encode_tuple(to, arguments); });
    detail::LineageRequest request{std::move(repeat), times};
    return call_now<M>(options, std::move(arguments)).then([request, encoded](Value result) {
      detail::record_lineage(request, *encoded, detail::objects_in(result));
      return result;
    });
  }

  Future<void> kill_as(bool no_restart) const;

  std::shared_ptr<detail::ActorRef> actor_;
};

namespace detail {
Future<void> kill(ActorId actor, bool no_restart);
Future<void> take_over(const ClassTable& table, ActorId actor, const TakeOverOptions& options);
}  // namespace detail

template <class T>
Future<void> Handle<T>::take_over(const TakeOverOptions& options) const {
  static_assert(detail::is_shared<T>,
                "take_over() requires a shared class: add .shared() to its description");
  detail::refuse_key(actor_, "take_over()");
  return detail::take_over(detail::TableOf<T>::table, id(), options);
}

template <class T>
Future<void> Handle<T>::kill_as(bool no_restart) const {
  detail::refuse_key(actor_, no_restart ? "kill()" : "restart()");
  return detail::kill(id(), no_restart);
}

}  // namespace troupe

template <class T>
struct std::hash<troupe::Handle<T>> {
  std::size_t operator()(const troupe::Handle<T>& handle) const noexcept {
    std::size_t of_key = handle.key().empty() ? 0 : std::hash<std::string_view>()(handle.key());
    return std::hash<troupe::ActorId>()(handle.id()) ^ of_key;
  }
};
