#include "runtime/call/call_state.h"

#include <fmt/core.h>

#include <chrono>
#include <exception>

#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/os/futex.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/route.h"
#include "runtime/call/watch.h"
#include "runtime/lane/lane.h"

namespace troupe {
namespace {

// Stands in the place of a continuation once the state is done.
class Done final : public Runnable {
 public:
  void run() override {}
  void discard() override {}
} done_mark;

void tell_of_unheeded(const Error& error) {
  // Futures that another exception takes along are not the news.
  if (error.kind != ErrorKind::actor_error || std::uncaught_exceptions() > 0) return;
  static thread_local RateLimit limit(5);
  std::uint64_t more = 0;
  if (!limit.pass(std::chrono::steady_clock::now(), more)) return;
  std::string text = error.describe();
  if (!error.exception.empty() && dynamic_classes() != nullptr) {
    for (const std::string& line : error.backtrace) text += "\n" + line;
  }
  log(Level::warning, "a call whose future was dropped has failed" +
                          (error.actor ? " in actor " + to_string(error.actor) : "") +
                          (more > 0 ? fmt::format(" ({} similar warnings suppressed): ", more) : ": ") +
                          text);
}

}  // namespace

CallState::CallState(Lane& lane) : lane_(&lane) {}

CallState::~CallState() {
  if (error_ && !heeded_.load(std::memory_order_relaxed)) tell_of_unheeded(*error_);
  Runnable* next = continuation_.load(std::memory_order_acquire);
  if (next != nullptr && next != &done_mark) next->discard();
}

void CallState::set_continuation(Runnable* next) {
  heeded_.store(true, std::memory_order_relaxed);
  if (DuringMethods::is_on()) next->runs_during_methods = true;
  tsan::release(&continuation_);
  Runnable* none = nullptr;
  if (continuation_.compare_exchange_strong(none, next, std::memory_order_acq_rel)) return;
  lane_->schedule_from_anywhere(next);
}

bool CallState::clear_continuation() {
  Runnable* current = continuation_.load(std::memory_order_acquire);
  while (current != nullptr && current != &done_mark) {
    if (continuation_.compare_exchange_weak(current, nullptr, std::memory_order_acq_rel)) return true;
  }
  return false;
}

bool CallState::sleep_until_done(std::int64_t nanoseconds) {
  using Clock = std::chrono::steady_clock;
  auto limit = Clock::now() + std::chrono::nanoseconds(nanoseconds);
  for (;;) {
    std::uint32_t word = word_.load(std::memory_order_acquire);
    if ((word & kStatusMask) != kPending) return true;
    if (!(word & kSleeper)) {
      word_.compare_exchange_weak(word, word | kSleeper, std::memory_order_acq_rel);
      continue;
    }
    std::int64_t left = -1;
    if (nanoseconds >= 0) {
      left = std::chrono::duration_cast<std::chrono::nanoseconds>(limit - Clock::now()).count();
      if (left <= 0) return false;
    }
    futex_wait(word_, word, left);
  }
}

void CallState::add_needed(std::vector<CallState*>& calls) {
  std::vector<CallState*> states{this};  // A chain of futures can be too long for recursion.
  for (std::size_t i = 0; i < states.size(); ++i) {
    CallState* state = states[i];
    if (state->in_flight.call != 0) calls.push_back(state);
    state->add_awaited(states);
  }
}

bool CallState::mark_watched() {
  std::uint32_t word = word_.load(std::memory_order_acquire);
  while ((word & kStatusMask) == kPending) {
    if (word_.compare_exchange_weak(word, word | kWatched, std::memory_order_acq_rel)) return true;
  }
  return false;
}

void CallState::tell(std::uint32_t before) {
  if (before & kSleeper) futex_wake_all(word_);
  if (before & kWatched) notify_watcher(*this);
}

void CallState::finish(Status status) {
  lane_->forget_deadline(*this);
  in_flight.peer = nullptr;
  in_flight.retained.reset();
  tsan::release(&word_);
  std::uint32_t before = word_.exchange(status, std::memory_order_acq_rel);
  if (before > kStatusMask) [[unlikely]]
    tell(before);
  Runnable* next = continuation_.exchange(&done_mark, std::memory_order_acq_rel);
  if (next == nullptr) return;
  tsan::acquire(&continuation_);
  lane_->schedule(next);
}

void CallState::finish_from(Reader& reply) {
  if (done()) return;
  try {
    decode_value(reply);
  } catch (...) {
    fail(codec_error(ErrorKind::internal, "the reply could not be decoded"));
    return;
  }
  finish_value();
}

void CallState::finish_value() {
  if (!done()) finish(kValue);
}

void CallState::cancel(const Error& why) {
  std::vector<Ref<CallState>> all{Ref<CallState>::share(this)};
  std::vector<CallState*> sources;
  for (std::size_t i = 0; i < all.size(); ++i) {
    CallState& state = *all[i];
    if (Lane::current() != state.lane_) {
      state.lane_->post_function([state = std::move(all[i]), why] { state->cancel(why); });
      continue;
    }
    if (state.done()) continue;
    sources.clear();
    state.add_sources(sources);
    for (CallState* source : sources) all.push_back(Ref<CallState>::share(source));
  }
  for (auto& state : all) {
    if (state) state->lane_->routes().abandon(*state, why);
  }
}

void CallState::fail(Error error) {
  if (done()) return;
  error_ = std::make_unique<Error>(std::move(error));
  finish(kFailed);
}

}  // namespace troupe
