#include "actors/python/native/outcome.h"

#include <unistd.h>

#include <atomic>
#include <random>

#include "actors/api/internal/finish_on_lane.h"
#include "actors/api/workers/worker_pool.h"
#include "runtime/waits/declared_waits.h"

namespace troupe::python {
namespace {

using Signal = detail::FutureState<void>;

// Returns a listener that finishes the signal when it is called for the `count`-th time, or for a failure.
std::shared_ptr<Outcome::Listener> count_down(const Ref<Signal>& signal, std::size_t count,
                                              bool ends_on_failure = false) {
  return std::make_shared<Outcome::Listener>(
      [signal, ends_on_failure,
       left = std::make_shared<std::atomic<std::size_t>>(count)](const Outcome& done) {
        if (left->fetch_sub(1) == 1 || (ends_on_failure && done.error() != nullptr))
          detail::finish_on_lane<void>(signal, {});
      });
}

// It tells the detector of deadlocks which calls its waiter needs.
class NeedsAll final : public Signal {
 public:
  explicit NeedsAll(Outcomes outcomes)
      : FutureState(detail::default_lane()), outcomes_(std::move(outcomes)) {}
  void add_awaited(std::vector<CallState*>& out) override {
    for (const auto& outcome : outcomes_) {
      if (!outcome->is_done() && &outcome->state()->lane() == &lane()) out.push_back(outcome->state());
    }
  }

 private:
  Outcomes outcomes_;
};

// It tells the detector of deadlocks that its waiter needs at least one of the unfinished calls.
class NeedsSome final : public Signal, public WaitSource {
 public:
  explicit NeedsSome(const Outcomes& outcomes) : FutureState(detail::default_lane()) {
    for (const auto& outcome : outcomes) {
      if (!outcome->is_done()) calls_.push_back(Ref<CallState>::share(outcome->state()));
    }
  }
  void add_alternatives(Alternatives& out) const override {
    for (const Ref<CallState>& call : calls_) {
      if (!call->done()) out.futures.push_back(call.get());
    }
  }

 private:
  std::vector<Ref<CallState>> calls_;
};

void wait_for_signal(Signal& signal, const Outcomes& outcomes, std::shared_ptr<Outcome::Listener> listener,
                     std::int64_t limit) {
  struct Subscription {
    const Outcomes& outcomes;
    std::shared_ptr<Outcome::Listener> listener;
    ~Subscription() {
      for (const auto& outcome : outcomes) outcome->unsubscribe(listener);
    }
  } subscription{outcomes, std::move(listener)};
  for (const auto& outcome : outcomes) outcome->subscribe(subscription.listener);
  if (detail::wait(signal, limit))
    detail::take_error(signal);
  else if (limit == 0)
    detail::throw_unanswered();
}

// One of several results. Canceling it cancels the call.
class ResultState final : public Outcome::State {
 public:
  ResultState(Lane& lane, std::shared_ptr<Outcome> call) : FutureState(lane), call_(std::move(call)) {}
  void add_sources(std::vector<CallState*>& out) override { out.push_back(call_->state()); }
  void take(std::size_t index) {
    std::shared_ptr<Outcome> call = std::move(call_);
    if (done()) return;
    if (const Error* error = call->error()) return fail(*error);
    const Value& several = call->value();
    // Any other value raises an exception when it is read.
    value = several.tag == Value::Tag::several
                ? std::get<std::shared_ptr<Outcome>>(several.parts.at(index).what)->value()
                : several;
    finish_value();
  }

 private:
  std::shared_ptr<Outcome> call_;
};

}  // namespace

Outcome::Id Outcome::next_id() {
  // A zygote creates no outcomes, so each worker draws its own number.
  static const std::uint64_t process = std::uint64_t{std::random_device()()} << 32U | std::random_device()();
  static std::atomic<std::uint64_t> count{0};
  return {process, count.fetch_add(1, std::memory_order_relaxed)};
}

// A chain of nested references can be too long for recursion.
Outcome::~Outcome() {
  static constinit thread_local std::vector<Part>* outermost = nullptr;
  Value* own = state_ ? (!state_->is_shared() && state_->value ? &*state_->value : nullptr)
                      : (*result_ ? &**result_ : nullptr);
  if (own == nullptr || own->parts.empty()) return;
  if (outermost != nullptr) {
    std::ranges::move(own->parts, std::back_inserter(*outermost));
    return;
  }
  for (outermost = &own->parts; !outermost->empty();) {
    Part last = std::move(outermost->back());
    outermost->pop_back();
  }
  outermost = nullptr;
}

const Error* Outcome::error() const {
  if (state_) return state_->status() == CallState::kFailed ? &state_->error() : nullptr;
  return *result_ ? nullptr : &result_->error();
}

bool Outcome::wait(std::int64_t limit) {
  if (is_done()) return true;
  expect_session(session_);
  if (detail::wait(*state_, limit)) return true;
  if (limit == 0) detail::throw_unanswered();
  return false;
}

void cancel_call(CallState& call, bool with_force) {
  if (!with_force) return detail::cancel(call);
  Inside inside;
  call.cancel(detail::WorkerPool::forced_cancellation());
}

void Outcome::cancel(bool with_force) {
  if (is_done()) return;
  expect_session(session_);
  cancel_call(*state_, with_force);
}

void Outcome::keep_alive(std::shared_ptr<Actor> actor) {
  observes_state_ = true;
  observe_state(std::move(actor));
  state_->expect_reader();
}

void Outcome::observe_state(std::shared_ptr<Actor> kept) {
  if (!state_) return;
  DuringMethods during_methods(true);
  detail::when_done(state_, [self = shared_from_this(), kept = std::move(kept)](const State&) {
    std::vector<std::shared_ptr<Listener>> listeners;
    {
      std::lock_guard lock(self->mutex_);
      listeners.swap(self->listeners_);
    }
    for (const auto& listener : listeners) (*listener)(*self);
  });
}

void Outcome::subscribe(const std::shared_ptr<Listener>& listener) {
  std::unique_lock lock(mutex_);
  if (is_done()) {
    lock.unlock();
    return (*listener)(*this);
  }
  expect_session(session_);
  listeners_.push_back(listener);
  bool was_observing = std::exchange(observes_state_, true);
  lock.unlock();
  if (!was_observing) observe_state(nullptr);
}

void Outcome::unsubscribe(const std::shared_ptr<Listener>& listener) {
  std::lock_guard lock(mutex_);
  std::erase(listeners_, listener);
}

Future<void> when_all_are_done(const Outcomes& outcomes) {
  auto signal = Ref<Signal>::adopt(new NeedsSome(outcomes));
  auto listener = count_down(signal, outcomes.size());
  for (const auto& outcome : outcomes) outcome->subscribe(listener);
  return Future<void>(std::move(signal));
}

void wait_for_some(const Outcomes& outcomes, std::size_t count, std::int64_t limit) {
  auto signal = Ref<Signal>::adopt(new NeedsSome(outcomes));
  // A function's wait with a timeout keeps its children out of its process, so the fastest one can end it.
  wait_for_signal(*signal, outcomes, count_down(signal, count),
                  limit != 0 ? limit : detail::limit_after(std::chrono::years(100)));
}

void wait_for_values(const Outcomes& outcomes, std::int64_t limit) {
  auto signal = Ref<Signal>::adopt(new NeedsAll(outcomes));
  wait_for_signal(*signal, outcomes, count_down(signal, outcomes.size(), true), limit);
}

Outcomes split_results(const std::shared_ptr<Outcome>& call, std::size_t count) {
  Outcomes results;
  for (std::size_t index = 0; index < count; ++index) {
    auto state = Ref<ResultState>::adopt(new ResultState(call->state()->lane(), call));
    results.push_back(std::make_shared<Outcome>(Ref<Outcome::State>::share(state.get()), call->origin()));
    call->subscribe(std::make_shared<Outcome::Listener>([state, index](const Outcome&) {
      detail::run_on(state->lane(), [state, index] { state->take(index); });
    }));
  }
  return results;
}

}  // namespace troupe::python
