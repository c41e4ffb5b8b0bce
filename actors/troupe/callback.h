// A method bound to one actor, which can be called without knowing the actor's class.
//
//   troupe::ActorCallback<void(std::string)> on_event = printer.bind<&Printer::print>();
//   publisher.call<&Publisher::subscribe>(on_event).get();
//   on_event("hello");                  // One-way: it is dropped silently if the printer has exited.
//   on_event.call("hello").get();       // Waits, and throws the errors of the call.
//
// Copyable and thread-safe. It can be an argument, a result or a map key, and does not keep its actor alive.
#pragma once

#include <cstdint>
#include <memory>
#include <tuple>
#include <utility>

#include "troupe/handle.h"

namespace troupe {

namespace detail {

// Returns the types of a callback, without a method's name, or null if they cannot gain members.
template <class R, class... A>
const MethodSignature* callback_signature() {
  static const MethodSignature* const kept = [] {
    MethodSignature signature = signature_of_types<std::tuple<std::decay_t<A>...>, R>("", false);
    add_names<std::tuple<std::decay_t<A>...>, R>(signature);
    return signature.can_evolve() ? &keep_signature(signature) : nullptr;
  }();
  return kept;
}

}  // namespace detail

template <class Signature>
class ActorCallback;

template <class R, class... A>
class ActorCallback<R(A...)> {
 public:
  ActorCallback() = default;                          // Refers to no actor; only assignment is allowed.
  ActorCallback(ActorId actor, std::uint64_t method)  // MethodSignature::key
      : actor_(std::make_shared<detail::ActorRef>(actor)), method_(method) {}

  ActorId id() const { return actor_ ? actor_->id() : ActorId{}; }
  explicit operator bool() const { return actor_ != nullptr; }
  bool operator==(const ActorCallback& other) const { return id() == other.id() && method_ == other.method_; }
  auto operator<=>(const ActorCallback& other) const {
    return std::pair(id(), method_) <=> std::pair(other.id(), other.method_);
  }

  void operator()(A... arguments) const { send(nullptr, arguments...); }
  Future<R> call(A... arguments) const {
    auto state = Ref<detail::FutureState<R>>::adopt(new detail::CallFutureState<R>(detail::calling_lane()));
    send(state.get(), arguments...);
    return Future<R>(std::move(state));
  }

  static std::string structure() { return "callback"; }
  template <class Archive>
  void save(Archive& archive) const {
    archive(id().value, method_);
  }
  template <class Archive>
  void load(Archive& archive) {
    ActorId id;
    archive(id.value, method_);
    actor_ = id ? std::make_shared<detail::ActorRef>(id) : nullptr;
  }

 private:
  void send(CallState* state, const A&... arguments) const {
    Writer args;
    detail::encode_tuple(args, std::tie(arguments...));
    CallRequest request;
    request.key = method_;
    request.signature = detail::callback_signature<R, A...>();
    detail::submit_encoded(actor_, request, args.bytes(), args.attachments(), state);
  }

  std::shared_ptr<detail::ActorRef> actor_;
  std::uint64_t method_ = 0;
};

namespace detail {

template <class R, class Arguments>
struct CallbackOf;
template <class R, class... A>
struct CallbackOf<R, std::tuple<A...>> {
  using type = ActorCallback<R(A...)>;
};

}  // namespace detail

template <class T>
template <auto M>
auto Handle<T>::bind() const {
  using Traits = detail::MethodTraits<decltype(M)>;
  using Outcome = detail::Outcome<typename Traits::Returned>;
  static_assert(detail::ordinal_in<M>(typename detail::DescriptionOf<T>::Listed{}) >= 0,
                "this method is not in the class's list: add it to .methods<…>() of troupe::actor<T>");
  static_assert(!Outcome::streams, "a method that returns a stream cannot be a callback");
  if (!actor_) throw_failure(Error(ErrorKind::invalid_argument, "bind() was called on an empty handle"));
  detail::refuse_key(actor_, "bind()");
  static_cast<void>(&detail::Named<T>::entry);
  static const std::uint64_t key = detail::signature_of<M>().key();
  return typename detail::CallbackOf<typename Outcome::Value, typename Traits::Arguments>::type(id(), key);
}

}  // namespace troupe
