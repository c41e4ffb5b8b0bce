#include "actors/python/native/promises.h"

#include "runtime/call/invocation.h"
#include "troupe/runtime.h"

namespace troupe::python {

class PendingReference {
 public:
  static constexpr std::uint16_t kFulfill = 0, kWait = 1, kCancel = 2, kWatch = 3;
  enum class Verdict : std::uint8_t { fulfilled, canceled, canceled_with_force };

  void fulfill(const Value& reference) {
    expect_own_user(*current().call);
    value_ = reference;
    for (Promise<Value>& reader : std::exchange(readers_, {})) reader.set_value(reference);
    decide(Verdict::fulfilled);
  }
  Future<Value> wait() {
    expect_own_user(*current().call);
    return value_ ? make_ready(Value(*value_)) : readers_.emplace_back().future();
  }
  void cancel(bool with_force) {
    expect_own_user(*current().call);
    decide(with_force ? Verdict::canceled_with_force : Verdict::canceled);
  }
  // The process that has made the call waits here.
  Future<Verdict> watch() {
    expect_own_user(*current().call);
    return verdict_ ? make_ready(Verdict(*verdict_)) : watchers_.emplace_back().future();
  }

 private:
  void decide(Verdict verdict) {
    if (!verdict_) verdict_ = verdict;
    for (Promise<Verdict>& watcher : std::exchange(watchers_, {})) watcher.set_value(*verdict_);
  }

  std::optional<Verdict> verdict_;
  std::vector<Promise<Verdict>> watchers_;
  std::optional<Value> value_;
  std::vector<Promise<Value>> readers_;
};

}  // namespace troupe::python

template <>
inline constexpr auto troupe::actor<troupe::python::PendingReference> =
    troupe::describe<troupe::python::PendingReference>("troupe.PendingReference")
        .methods<&troupe::python::PendingReference::fulfill, &troupe::python::PendingReference::wait,
                 &troupe::python::PendingReference::cancel, &troupe::python::PendingReference::watch>()
        .concurrent(1 << 20);

namespace troupe::python {
namespace {

// Its process has dynamic classes, so it is called by number instead of through a Handle.
void call_promise(const std::shared_ptr<detail::ActorRef>& promise, std::uint16_t method,
                  const Writer& arguments, CallState& state) {
  CallRequest request;
  request.method = method;
  request.retries = 3;
  detail::submit_encoded(promise, request, arguments.bytes(), arguments.attachments(), &state);
}

void send_outcome(const std::shared_ptr<Actor>& promise, const std::shared_ptr<Outcome>& outcome) {
  Writer arguments;
  try {
    Value{.tag = Value::Tag::reference, .parts = {{outcome}}}.write(arguments);
  } catch (const Failure& failure) {
    arguments.clear();
    Value{.tag = Value::Tag::reference, .parts = {{std::make_shared<Outcome>(failure.error())}}}.write(
        arguments);
  }
  auto sent = Ref<CallState>::adopt(new detail::CallFutureState<void>(detail::calling_lane()));
  DuringMethods during_methods(true);
  call_promise(promise->unchecked(), PendingReference::kFulfill, arguments, *sent);
  detail::when_done(sent, [promise](const CallState& done) {
    if (done.status() == CallState::kFailed && current_session() != 0)
      (void)detail::kill(promise->unchecked()->id(), true);  // Its readers must not wait forever.
  });
}

void cancel_on_request(const std::shared_ptr<Actor>& promise, const std::shared_ptr<Outcome>& outcome) {
  using Verdict = PendingReference::Verdict;
  auto watch =
      Ref<detail::FutureState<Verdict>>::adopt(new detail::CallFutureState<Verdict>(detail::calling_lane()));
  DuringMethods during_methods(true);
  call_promise(promise->get(), PendingReference::kWatch, Writer(), *watch);
  detail::when_done(watch, [weak = std::weak_ptr(outcome)](const detail::FutureState<Verdict>& done) {
    Verdict verdict = done.value.value_or(Verdict::fulfilled);
    if (auto call = weak.lock(); call && verdict != Verdict::fulfilled)
      cancel_call(*call->state(), verdict == Verdict::canceled_with_force);
  });
}

}  // namespace

std::span<const ClassTable* const> promise_classes() { return classes<PendingReference>; }

std::shared_ptr<Actor> publish(const std::shared_ptr<Outcome>& outcome) {
  ActorOptions options = ActorOptions().light().ends_with_handles().on_failure([](const ActorFailure&) {});
  auto promise =
      spawn_counted(*promise_classes()[0], options, detail::constructor_arguments<PendingReference>());
  outcome->subscribe(std::make_shared<Outcome::Listener>([promise, outcome](const Outcome&) {
    if (current_session() != 0) send_outcome(promise, outcome);
  }));
  cancel_on_request(promise, outcome);
  return promise;
}

void cancel_published(const std::shared_ptr<Actor>& promise, bool with_force) {
  Writer arguments;
  codec_internal::write(arguments, with_force);
  auto sent = Ref<CallState>::adopt(new detail::CallFutureState<void>(detail::calling_lane()));
  DuringMethods during_methods(true);
  call_promise(promise->get(), PendingReference::kCancel, arguments, *sent);
  detail::when_done(sent, [promise](const CallState&) {});
}

Ref<Outcome::State> await_published(const std::shared_ptr<Actor>& promise) {
  auto state = Ref<Outcome::State>::adopt(new detail::CallFutureState<Value>(detail::calling_lane()));
  call_promise(promise->get(), PendingReference::kWait, Writer(), *state);
  return state;
}

}  // namespace troupe::python
