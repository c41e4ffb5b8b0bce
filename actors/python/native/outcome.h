// What a Python ObjectRef refers to: a value, an error, or a call that will have one of them. Unlike a
// Future, it has any number of readers.
//
// Owner: shared pointers. Thread-safe, and it needs no GIL.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "actors/python/native/value.h"

namespace troupe::python {

// Only the errors of Python calls are unpickled, because only those come from this user's processes.
enum class Origin : std::uint8_t { runtime, python_actor, python_function };

class Outcome : public std::enable_shared_from_this<Outcome> {
 public:
  using Id = std::pair<std::uint64_t, std::uint64_t>;
  using State = detail::FutureState<Value>;
  // It runs on any thread, perhaps while a method occupies the lane, so it must not wait or run Python.
  using Listener = std::function<void(const Outcome&)>;

  static Id next_id();

  Outcome(Ref<State> state, Origin origin, Id id = next_id())
      : state_(std::move(state)), id_(std::move(id)), origin_(origin) {}
  explicit Outcome(Result<Value> result, Origin origin = Origin::runtime, Id id = next_id())
      : result_(std::move(result)), id_(std::move(id)), origin_(origin) {}

  ~Outcome();
  Outcome(const Outcome&) = delete;

  const Id& id() const { return id_; }
  Origin origin() const { return origin_; }
  CallState* state() const { return state_.get(); }
  bool is_done() const { return !state_ || state_->done(); }
  // These two require is_done(), and value() requires that there is no error.
  const Error* error() const;
  const Value& value() const { return state_ ? *state_->value : **result_; }

  // `limit` is in steady nanoseconds, or 0 for none. Returns is_done(). Throws Failure if the session has
  // ended.
  bool wait(std::int64_t limit);
  void cancel(bool with_force = false);
  // Keeps an actor that ends with its handles alive until the call is done. Call it before subscribe().
  void keep_alive(std::shared_ptr<Actor> actor);

  // See promises.h. The GIL guards these two.
  std::weak_ptr<Actor> promise;
  bool is_borrowed = false;  // Another process has made the call.

  // Calls the listener once, at once if this is done.
  void subscribe(const std::shared_ptr<Listener>& listener);
  void unsubscribe(const std::shared_ptr<Listener>& listener);

 private:
  void observe_state(std::shared_ptr<Actor> kept);

  Ref<State> state_;  // It is null if the result was known from the start.
  std::optional<Result<Value>> result_;
  Id id_;
  Origin origin_;
  std::uint32_t session_ = current_session();
  std::mutex mutex_;  // Guards the members below.
  bool observes_state_ = false;
  std::vector<std::shared_ptr<Listener>> listeners_;
};

// With force, the worker of a function is killed at once.
void cancel_call(CallState& call, bool with_force);

using Outcomes = std::vector<std::shared_ptr<Outcome>>;

// These need at least one outcome. They do not fail with the outcomes, and do not cancel them.
Future<void> when_all_are_done(const Outcomes& outcomes);
// Returns when `count` of the outcomes are done, or at the limit. Throws Cancelled in a canceled call.
void wait_for_some(const Outcomes& outcomes, std::size_t count, std::int64_t limit);

// Like that for all of them, but it also returns when one has failed.
void wait_for_values(const Outcomes& outcomes, std::int64_t limit);

// Returns an outcome for each result of a call whose value has the tag `several`.
Outcomes split_results(const std::shared_ptr<Outcome>& call, std::size_t count);

}  // namespace troupe::python
