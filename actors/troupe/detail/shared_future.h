// SharedFuture<R>: one result for several readers. Part of troupe/future.h.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>
#include <vector>

#include "troupe/future.h"

namespace troupe {

namespace detail {

// The continuations of a shared result, because a call's state can have only one. Any thread.
class Readers {
 public:
  // Calls `reader` immediately if the result is ready.
  void add(std::function<void()> reader);
  void tell();

 private:
  std::mutex mutex_;
  bool done_ = false;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace detail

// Created by `std::move(future).share()`. Copyable and thread-safe. Each get() returns the same value, which
// stays valid while any copy exists, or throws the same Failure.
template <class R>
class SharedFuture {
 public:
  SharedFuture() = default;
  explicit SharedFuture(Ref<detail::FutureState<R>> state)
      : state_(std::move(state)), readers_(std::make_shared<Readers>()) {
    detail::when_done(state_, [readers = readers_](detail::FutureState<R>&) { readers->tell(); });
  }

  bool valid() const { return static_cast<bool>(state_); }
  bool ready() const { return held().done() || detail::look(*state_); }
  bool wait_for(std::chrono::nanoseconds limit) const {
    return held().done() || detail::wait(*state_, detail::limit_after(limit));
  }
  std::add_lvalue_reference_t<const R> get() const {
    if (!held().done() && !detail::wait(*state_, 0)) detail::throw_unanswered();
    detail::take_error(*state_);
    if constexpr (!std::is_void_v<R>) return *state_->value;
  }

  // Returns a new future with its own copy of the result, for then(), when_all() and arguments.
  Future<R> future() const {
    auto own = Ref<detail::FutureState<R>>::adopt(new detail::FutureState<R>(held().lane()));
    readers_->add([own, state = state_] {
      detail::run_on(own->lane(), [own, state] {
        if (own->done()) return;
        if (state->status() == CallState::kFailed) return own->fail(state->error());
        own->value = state->value;
        own->finish_value();
      });
    });
    return Future<R>(std::move(own));
  }

 private:
  struct Readers : detail::Readers {};  // As a dependent type, it is instantiated only if share() is used.

  detail::FutureState<R>& held() const {
    if (!state_) detail::throw_empty();
    return *state_;
  }

  Ref<detail::FutureState<R>> state_;
  std::shared_ptr<Readers> readers_;
};

template <class R>
SharedFuture<R> Future<R>::share() && {
  return SharedFuture<R>(release());
}

}  // namespace troupe
