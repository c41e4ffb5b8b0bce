// From a member pointer to an Invocation: decoding arguments, running the method whatever it returns (a
// value, void, a Future, a Task, a Generator), encoding its result.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "runtime/call/class_table.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/user_code_scope.h"
#include "troupe/detail/conversions.h"
#include "troupe/detail/own.h"
#include "troupe/stream.h"

namespace troupe::detail {

template <class M>
struct MethodTraits;

template <class Parameter>
constexpr bool is_no_pointer() {
  if constexpr (std::is_pointer_v<Parameter>)
    return cannot_send::pointer<Parameter>();
  else
    return true;
}

template <class R, class C, class... A>
struct MethodShape {
  using Returned = std::remove_cvref_t<R>;  // the caller gets a value of its own
  using Class = C;
  using Parameters = std::tuple<A...>;
  using Arguments = std::tuple<std::decay_t<A>...>;
  static constexpr std::size_t arity = sizeof...(A);
  static_assert(((!std::is_lvalue_reference_v<A> || std::is_const_v<std::remove_reference_t<A>>) && ...),
                "a method of an actor cannot take a parameter by non-const reference: the caller may be in "
                "another process");
  static_assert((is_no_pointer<std::decay_t<A>>() && ...));
};

// Whether a method may change its object, and the same shape for each way to qualify it.
template <class M>
inline constexpr bool writes = MethodTraits<M>::kWrites;

template <bool Writes, class R, class C, class... A>
struct Method : MethodShape<R, C, A...> {
  static constexpr bool kWrites = Writes;
};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...)> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) noexcept> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) &> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) & noexcept> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) volatile> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) volatile noexcept> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) volatile&> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) volatile & noexcept> : Method<true, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const noexcept> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const&> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const & noexcept> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const volatile> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const volatile noexcept> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const volatile&> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) const volatile & noexcept> : Method<false, R, C, A...> {};
template <class R, class C, class... A>
struct MethodTraits<R (C::*)(A...) &&> {
  static_assert(sizeof(C) == 0,
                "a method of an actor cannot be &&-qualified, because the actor outlives the call");
};

// Functions, and objects that are called like one: lambdas without captures.
template <class R, class... A>
struct MethodTraits<R (*)(A...)> : Method<true, R, void, A...> {};
template <class R, class... A>
struct MethodTraits<R (*)(A...) noexcept> : Method<true, R, void, A...> {};
template <class F>
  requires requires { &F::operator(); }
struct MethodTraits<F> : MethodTraits<decltype(&F::operator())> {};

// What a caller gets: Future<R> for R, Future<R>, Task<R>; Stream<T> for Generator<T>.
template <class R>
struct Outcome {
  using Value = R;
  static constexpr bool streams = false;
  static constexpr bool at_once = true;  // it is there when the method returns
};
template <class R>
struct Outcome<Future<R>> : Outcome<R> {
  static constexpr bool at_once = false;
};
template <class R>
struct Outcome<Task<R>> : Outcome<R> {
  static constexpr bool at_once = false;
};
template <class T>
struct Outcome<Generator<T>> {
  using Value = T;
  static constexpr bool streams = true;
  static constexpr bool at_once = false;
};

// The type of handle.call<M>(…). It depends on the method alone, not on the class's description, so that a
// class may call its own kind inside its body, before it is described.
template <auto M>
using CallResult =
    std::conditional_t<Outcome<typename MethodTraits<decltype(M)>::Returned>::streams,
                       Stream<typename Outcome<typename MethodTraits<decltype(M)>::Returned>::Value>,
                       Future<typename Outcome<typename MethodTraits<decltype(M)>::Returned>::Value>>;

template <class V>
Stored<V> decode_one(Reader& from) {
  static_assert(codec_internal::can_create<V>());
  V value{};
  codec_internal::read(from, value);
  return value;
}

template <class Tuple>
Tuple decode_tuple(Reader& from) {
  return [&]<std::size_t... I>(std::index_sequence<I...>) {
    return Tuple{decode_one<std::tuple_element_t<I, Tuple>>(from)...};  // braces: in order
  }(std::make_index_sequence<std::tuple_size_v<Tuple>>{});
}

template <class Tuple>
void encode_tuple(Writer& to, const Tuple& values) {
  [&]<std::size_t... I>(std::index_sequence<I...>) {
    (codec_internal::write(to, std::get<I>(values)), ...);
  }(std::make_index_sequence<std::tuple_size_v<Tuple>>{});
}

struct Functions {};  // Takes the role that the class has for a method.

// Blocks until the node has admitted the function and has its arguments in memory. Throws if it is canceled.
void await_object_arguments(Invocation& function);

// Arguments and the call; what differs by return type is in the subclasses.
template <class T, auto M>
class MethodInvocation : public Invocation {
 public:
  using Traits = MethodTraits<decltype(M)>;
  using Arguments = typename Traits::Arguments;
  using Returned = typename Traits::Returned;

  explicit MethodInvocation(Arguments arguments) : arguments_(std::move(arguments)) {
    this->may_share = !shares_nothing<Stored<typename Outcome<Returned>::Value>>;
  }

  void encode_arguments(Writer& to) const override {
    if constexpr (std::is_same_v<T, Functions>) encode_tuple(to, arguments_);
  }

 protected:
  Returned invoke(void* object) {
    Outside outside;  // a coroutine method only makes its frame here
    if constexpr (std::is_same_v<T, Functions>)
      if (this->has_object_arguments) await_object_arguments(*this);
    auto call = [&]<std::size_t... I>(std::index_sequence<I...>) -> decltype(auto) {
      if constexpr (std::is_member_function_pointer_v<decltype(M)>) {
        // The method may be a base class's.
        auto* self = static_cast<typename Traits::Class*>(static_cast<T*>(object));
        return (self->*M)(
            static_cast<std::tuple_element_t<I, typename Traits::Parameters>&&>(std::get<I>(arguments_))...);
      } else {
        return M(
            static_cast<std::tuple_element_t<I, typename Traits::Parameters>&&>(std::get<I>(arguments_))...);
      }
    };
    if constexpr (std::is_polymorphic_v<Returned>) {
      auto&& result = call(std::make_index_sequence<Traits::arity>{});
      expect_unsliced<Returned>(result);
      return std::forward<decltype(result)>(result);
    } else {
      return call(std::make_index_sequence<Traits::arity>{});
    }
  }

  // They outlive a coroutine method, whose parameters may refer to them.
  Arguments arguments_;
};

// A method that answers when it returns.
template <class T, auto M, class R>
class TypedInvocation final : public MethodInvocation<T, M> {
 public:
  using MethodInvocation<T, M>::MethodInvocation;
  void start(void* object) override {
    try {
      if constexpr (std::is_void_v<R>) {
        this->invoke(object);
        result_.emplace();
      } else {
        result_.emplace(this->invoke(object));
      }
    } catch (...) {
      this->failed(current_error());
      return;
    }
    this->finished();
  }
  void abandon() override {}
  void encode_result(Writer& to) override {
    if constexpr (!std::is_void_v<R>) codec_internal::write(to, *result_);
  }
  void part_with_result() override { own(*result_); }
  void deliver(CallState& state) override {
    static_cast<FutureState<R>&>(state).value.emplace(std::move(*result_));
  }

 private:
  std::optional<Stored<R>> result_;
};

// A method that returns a Future.
template <class T, auto M, class R>
class TypedInvocation<T, M, Future<R>> final : public MethodInvocation<T, M> {
 public:
  using MethodInvocation<T, M>::MethodInvocation;
  void start(void* object) override {
    try {
      state_ = bring_here(this->invoke(object).release());
    } catch (...) {
      this->failed(current_error());
      return;
    }
    waiter_ = new Waiter(this);
    answer_waits_for(*this, state_.get());
    state_->set_continuation(waiter_);
  }
  void abandon() override {
    if (waiter_ == nullptr) return;
    answer_waits_for(*this, nullptr);
    waiter_->owner = nullptr;
    if (state_->clear_continuation()) delete waiter_;
    waiter_ = nullptr;
  }
  void encode_result(Writer& to) override {
    if constexpr (!std::is_void_v<R>) codec_internal::write(to, *state_->value);
  }
  void part_with_result() override { own(*state_->value); }
  void deliver(CallState& state) override {
    static_cast<FutureState<R>&>(state).value = std::move(state_->value);
  }

 private:
  struct Waiter final : Runnable, Pooled {
    explicit Waiter(TypedInvocation* o) : owner(o) {}
    void run() override {
      TypedInvocation* to = owner;
      delete this;
      if (to == nullptr) return;
      to->waiter_ = nullptr;
      answer_waits_for(*to, nullptr);
      if (to->state_->status() == CallState::kFailed) {
        Error error = to->state_->error();
        to->failed(std::move(error));
      } else {
        to->finished();
      }
    }
    void discard() override { delete this; }
    TypedInvocation* owner;
  };
  Ref<FutureState<R>> state_;
  Waiter* waiter_ = nullptr;
};

// Scheduled by a coroutine that belongs to an invocation which may be gone by then.
template <class Owner>
class CoroutineHook final : public Hook, public Pooled {
 public:
  explicit CoroutineHook(Owner* owner) : owner_(owner) {}
  void run() override {
    queued = false;
    if (owner_ != nullptr)
      owner_->on_hook();
    else
      delete this;
  }
  void discard() override {
    queued = false;
    if (owner_ == nullptr) delete this;
  }
  // The owner lets go: deletes this now, or when the queue is through with it.
  void drop() {
    owner_ = nullptr;
    if (!queued) delete this;
  }

 private:
  Owner* owner_;
};

// A method that is a coroutine.
template <class T, auto M, class R>
class TypedInvocation<T, M, Task<R>> final : public MethodInvocation<T, M> {
 public:
  using MethodInvocation<T, M>::MethodInvocation;
  ~TypedInvocation() override { abandon(); }
  void start(void* object) override {
    try {
      task_.emplace(this->invoke(object));
    } catch (...) {
      this->failed(current_error());
      return;
    }
    hook_ = new CoroutineHook<TypedInvocation>(this);
    Running().code([this] { task_->start_with(hook_); });
  }
  void abandon() override {
    if (hook_ == nullptr) return;
    std::exchange(hook_, nullptr)->drop();
    task_.reset();
  }
  void on_hook() {
    std::exchange(hook_, nullptr)->drop();
    ActorCell* cell = this->cell;
    enter_actor(*cell);  // what the frame holds may wait as it is destroyed, and the actor end meanwhile
    std::optional<Error> error;
    try {
      if constexpr (std::is_void_v<R>) {
        task_->take();
        result_.emplace();
      } else {
        result_.emplace(task_->take());
      }
    } catch (...) {
      error = current_error();
    }
    task_.reset();
    error ? this->failed(std::move(*error)) : this->finished();
    leave_actor(*cell);
  }
  void encode_result(Writer& to) override {
    if constexpr (!std::is_void_v<R>) codec_internal::write(to, *result_);
  }
  void part_with_result() override { own(*result_); }
  void deliver(CallState& state) override { static_cast<FutureState<R>&>(state).value = std::move(result_); }

 private:
  std::optional<Task<R>> task_;
  std::optional<Stored<R>> result_;
  CoroutineHook<TypedInvocation>* hook_ = nullptr;
};

// A method that yields a stream.
template <class T, auto M, class V>
class TypedInvocation<T, M, Generator<V>> final : public MethodInvocation<T, M> {
 public:
  using MethodInvocation<T, M>::MethodInvocation;
  ~TypedInvocation() override { abandon(); }
  bool pausable() const override { return true; }
  void start(void* object) override {
    try {
      generator_.emplace(this->invoke(object));
    } catch (...) {
      this->failed(current_error());
      return;
    }
    hook_ = new CoroutineHook<TypedInvocation>(this);
    advance();
  }
  void abandon() override {
    if (hook_ == nullptr) return;
    std::exchange(hook_, nullptr)->drop();
    generator_.reset();
  }
  void grant(std::uint32_t more) override {
    this->credit += more;
    window_.taken(more);
    if (!waiting_ || (must_wait() && !this->cancelled)) return;
    waiting_ = false;
    this->resume();
    FinalAwaiter::schedule_here(hook_);
  }
  // After a yield, at the end, and when credit has come.
  void on_hook() {
    if (this->cancelled) {
      finish([this] { this->failed(Error(ErrorKind::cancelled, "the stream's reader is gone")); });
      return;
    }
    if (V* value = generator_->yielded(); value != nullptr && !sent_) {
      static thread_local Writer scratch;
      scratch.clear();
      scratch.set_sharing(this->shares && this->peer != nullptr);
      try {
        codec_internal::write(scratch, *value);
      } catch (...) {
        Error error = current_error();
        error.message = "an item of the stream could not be encoded: " + error.message;
        finish([&] { this->failed(std::move(error)); });
        return;
      }
      --this->credit;
      if (this->counts_bytes) window_.sent(stream_item_size(scratch.size(), scratch.attachments()));
      sent_ = true;
      this->send_item(scratch);
      scratch.trim();
    }
    if (generator_->finished()) {
      try {
        generator_->rethrow();
      } catch (...) {
        Error error = current_error();
        finish([&] { this->failed(std::move(error)); });
        return;
      }
      finish([this] { this->finished(); });
      return;
    }
    advance();
  }
  void encode_result(Writer&) override {}
  void part_with_result() override {}
  void deliver(CallState&) override {}

 private:
  bool must_wait() const { return this->credit == 0 || window_.is_full(); }
  void advance() {
    if (must_wait()) {
      waiting_ = true;
      this->pause();
      return;
    }
    sent_ = false;
    Current before = std::exchange(current(), Current{this->cell, this});
    ActorCell* cell = this->cell;
    enter_actor(*cell);
    Running().code([this] { generator_->resume(hook_); });
    current() = before;
    leave_actor(*cell);
  }
  template <class F>
  void finish(F f) {
    std::exchange(hook_, nullptr)->drop();
    ActorCell* cell = this->cell;
    enter_actor(*cell);  // what the frame holds may wait as it is destroyed, and the actor end meanwhile
    this->pause();       // or serve others
    generator_.reset();
    f();
    leave_actor(*cell);
  }

  std::optional<Generator<V>> generator_;
  CoroutineHook<TypedInvocation>* hook_ = nullptr;
  StreamWindow window_;
  bool waiting_ = false, sent_ = true;
};

template <class T, auto M>
using InvocationOf = TypedInvocation<T, M, typename MethodTraits<decltype(M)>::Returned>;

template <class T, auto M>
Invocation* decode_invocation(Reader& args) {
  using Arguments = typename MethodTraits<decltype(M)>::Arguments;
  auto* call = new InvocationOf<T, M>(decode_tuple<Arguments>(args));
  if constexpr (std::is_same_v<T, Functions>) call->has_object_arguments = args.attachments() != nullptr;
  return call;
}

}  // namespace troupe::detail
