#include "troupe/wait.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <mutex>
#include <unordered_map>

#include "actors/api/internal/finish_on_lane.h"
#include "actors/api/workers/lending.h"
#include "runtime/call/watch.h"

namespace troupe::detail {

class Endings::Watch final : public Watcher {
 public:
  ~Watch();
  void add(CallState& state, std::size_t tag);
  bool any() {
    std::lock_guard lock(mutex_);
    return !done_.empty();
  }
  std::optional<std::size_t> next(std::int64_t limit);

 private:
  class Wait;
  void ended(std::size_t tag) override;

  std::mutex mutex_;
  std::deque<std::size_t> done_;
  std::unordered_map<std::size_t, CallState*> watched_;  // By tag.
  Ref<FutureState<void>> waiter_;
};

// Canceling this state cancels the watched calls.
class Endings::Watch::Wait final : public FutureState<void> {
 public:
  Wait(Lane& lane, Watch& of) : FutureState<void>(lane), of_(of) {}
  void add_sources(std::vector<CallState*>& out) override {
    std::lock_guard lock(of_.mutex_);
    for (auto& [tag, state] : of_.watched_) {
      if (!state->done()) out.push_back(state);
    }
  }

 private:
  Watch& of_;  // It is alive, because it is waiting.
};

Endings::Watch::~Watch() {
  std::unordered_map<std::size_t, CallState*> left;
  {
    std::lock_guard lock(mutex_);
    left.swap(watched_);
  }
  for (auto& [tag, state] : left) unwatch(*state, *this);
}

void Endings::Watch::add(CallState& state, std::size_t tag) {
  {
    std::lock_guard lock(mutex_);
    watched_[tag] = &state;
  }
  if (!watch(state, *this, tag)) ended(tag);
}

void Endings::Watch::ended(std::size_t tag) {
  Ref<FutureState<void>> waiter;
  {
    std::lock_guard lock(mutex_);
    watched_.erase(tag);  // The caller may now take the result and reuse the tag.
    done_.push_back(tag);
    std::swap(waiter, waiter_);
  }
  if (waiter) finish_on_lane(waiter, Result<void>());
}

std::optional<std::size_t> Endings::Watch::next(std::int64_t limit) {
  for (;;) {
    Ref<FutureState<void>> waiter;
    {
      std::lock_guard lock(mutex_);
      if (!done_.empty()) {
        std::size_t tag = done_.front();
        done_.pop_front();
        return tag;
      }
      if (!waiter_ || waiter_->done())
        waiter_ = Ref<FutureState<void>>::adopt(new Wait(default_lane(), *this));
      waiter = waiter_;
    }
    // A function's wait with a timeout keeps its children out of its process, so the fastest one can end the
    // wait.
    bool needs_timeout = limit == 0 && is_in_function();
    if (!wait(*waiter, needs_timeout ? limit_after(std::chrono::years(100)) : limit)) {
      if (limit == 0) throw_unanswered();
      std::lock_guard lock(mutex_);
      if (done_.empty()) return std::nullopt;
    }
    take_error(*waiter);
  }
}

Endings::Endings() : watch_(std::make_unique<Watch>()) {}
Endings::~Endings() = default;
void Endings::add(CallState& state, std::size_t tag) { watch_->add(state, tag); }
bool Endings::any() const { return watch_->any(); }
std::optional<std::size_t> Endings::next(std::int64_t limit) { return watch_->next(limit); }

namespace {

// Chooses the finished call that was skipped most often. The calls themselves keep that count, so the
// choice is fair however they are spread over lists and threads.
std::optional<std::size_t> longest_finished(const std::vector<CallState*>& states) {
  std::optional<std::size_t> chosen;
  std::uint32_t max_times = 0;
  for (std::size_t i = 0; i < states.size(); ++i) {
    if (states[i] == nullptr || !states[i]->done()) continue;
    std::atomic<std::uint32_t>& count = states[i]->times_skipped();
    std::uint32_t times = count.load(std::memory_order_relaxed) + 1;
    count.store(times, std::memory_order_relaxed);
    if (times <= max_times) continue;
    max_times = times;
    chosen = i;
  }
  if (chosen) {
    states[*chosen]->times_skipped().store(0, std::memory_order_relaxed);
    states[*chosen]->acquire_completion();
  }
  return chosen;
}

}  // namespace

std::optional<std::size_t> wait_for_one(const std::vector<CallState*>& states, std::int64_t limit) {
  if (auto finished = longest_finished(states)) return finished;
  Endings endings;
  bool any = false;
  for (std::size_t i = 0; i < states.size(); ++i) {
    if (states[i] == nullptr) continue;
    any = true;
    endings.add(*states[i], i);
  }
  if (!any) {
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "wait_any: no future to wait for: the list is empty, or all results were already consumed"));
  }
  return endings.next(limit);
}

}  // namespace troupe::detail
