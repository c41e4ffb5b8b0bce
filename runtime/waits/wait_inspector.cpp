#include "runtime/waits/wait_inspector.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "runtime/lane/lane.h"
#include "runtime/waits/declared_waits.h"
#include "runtime/waits/program_threads.h"

namespace troupe {
namespace {

constexpr kj::Duration kAnswerPollInterval = 20 * kj::MILLISECONDS, kAnswerTimeout = 500 * kj::MILLISECONDS;

bool needs_threads(const Wait& wait) {
  return std::ranges::any_of(wait.requests, [](const AwaitedRequest& request) {
    return std::ranges::count(request.targets, WaitTarget::Kind::threads, &WaitTarget::kind) > 0;
  });
}

// A method that waits for a lock or a condition may be released by a later call, if its actor can take one.
// There is such a method if more of them depend on threads than there are threads that wait for futures.
void trust_later_calls(WaitReport& report) {
  auto is_thread = [](const Wait& wait) { return wait.role != Wait::Role::method; };
  if (std::ranges::count_if(report.waits, needs_threads) <= std::ranges::count_if(report.waits, is_thread))
    return;
  for (Wait& wait : report.waits)
    if (needs_threads(wait) && std::ranges::count(report.backlogged, wait.actor) == 0) wait.requests.clear();
}

}  // namespace

// The control thread polls this, because its event loop may end before a lane answers.
struct WaitInspector::Answers {
  bool is_complete() {
    std::lock_guard lock(mutex);
    return parts.size() == expected;
  }

  std::mutex mutex;
  std::vector<LaneWaits> parts;
  std::size_t expected = 0;
};

kj::Promise<WaitReport> WaitInspector::report() {
  if (is_declared_bookkeeper()) return WaitReport();
  if (answers_ && !answers_->is_complete()) return WaitReport::active();
  answers_ = std::make_shared<Answers>();
  for (const std::unique_ptr<Lane>& lane : lanes_) {
    if (!lane->started()) continue;
    ++answers_->expected;
    lane->post_function([lane = lane.get(), answers = answers_] {
      LaneWaits waits = inspect_waits(*lane);
      std::lock_guard lock(answers->mutex);
      answers->parts.push_back(std::move(waits));
    });
  }
  return collect(timer_.now() + kAnswerTimeout);
}

kj::Promise<WaitReport> WaitInspector::collect(kj::TimePoint deadline) {
  return timer_.afterDelay(kAnswerPollInterval).then([this, deadline]() -> kj::Promise<WaitReport> {
    if (answers_ && answers_->is_complete()) return combine(std::move(std::exchange(answers_, {})->parts));
    if (!answers_ || timer_.now() >= deadline) return WaitReport::active();
    return collect(deadline);
  });
}

WaitReport WaitInspector::combine(std::vector<LaneWaits> parts) {
  parts.push_back(inspect_job_waits());
  const bool awaits_jobs = !parts.back().report.waits.empty();
  WaitReport report;
  std::vector<pid_t> known_threads;
  std::uint64_t started_calls = 0;
  bool has_other_threads = false;
  for (LaneWaits& part : parts) {
    report.is_active |= part.report.is_active;
    report.has_running_thread |= part.report.has_running_thread;
    std::ranges::move(part.report.waits, std::back_inserter(report.waits));
    std::ranges::copy(part.report.backlogged, std::back_inserter(report.backlogged));
    std::ranges::copy(part.known_threads, std::back_inserter(known_threads));
    started_calls += part.started_calls;
    has_other_threads |= part.has_other_threads;
  }
  // A sample can miss work that is done in short bursts, which these two counters reveal.
  report.is_active |= std::exchange(started_calls_, started_calls) != started_calls || has_declared_timers();
  if (has_other_threads || std::ranges::any_of(report.waits, needs_threads)) {
    std::optional<std::uint64_t> before =
        std::exchange(wakeups_, wakeups_of_blocked_threads(known_threads, awaits_jobs));
    report.has_running_thread |= !wakeups_ || wakeups_ != before;
  }
  trust_later_calls(report);
  return report;
}

void WaitInspector::fail(const RequestFailure& failure) {
  for (const std::unique_ptr<Lane>& lane : lanes_) {
    if (lane->started())
      lane->post_function([lane = lane.get(), failure] { fail_awaited_request(*lane, failure); });
  }
}

}  // namespace troupe
