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

// Who wants to go on when a shared result is there. A call's state has one continuation only. Any thread.
class Readers {
 public:
  // At once when it is there.
  void add(std::function<void()> reader);
  void tell();

 private:
  std::mutex mutex_;
  bool done_ = false;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace detail

// `std::move(future).share()`. Copyable; any thread. Each get() gives the same value, which stays as long as
// a copy of this does, or throws the same Failure.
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

  // One more future of the same result, with a copy of its own: for then(), when_all() and arguments.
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
  struct Readers : detail::Readers {};  // of this template, so that only who shares compiles a pointer to it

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
