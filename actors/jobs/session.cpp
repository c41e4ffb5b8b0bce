#include "actors/jobs/session.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <thread>

#include "actors/jobs/endless_wait.h"
#include "core/base/backoff.h"

namespace troupe::jobs {
namespace {

constexpr Backoff kReconnectBackoff(std::chrono::milliseconds(50), std::chrono::milliseconds(400));
constexpr std::chrono::seconds kRejoinTime{15};
// A wait that times out still has this long to fetch the states of its jobs.
constexpr std::chrono::seconds kTimeToRespond{2};
constexpr std::chrono::hours kMaxTimeout{24 * 365 * 100};  // A longer one would overflow the clock.

}  // namespace

JobSession::JobSession(std::optional<std::string> head, std::optional<std::chrono::milliseconds> timeout)
    : head_(std::move(head)) {
  if (timeout && *timeout < kMaxTimeout) deadline_ = Clock::now() + std::max(*timeout, {});
}

void JobSession::connect() {
  Clock::time_point deadline = deadline_ ? *deadline_ + kTimeToRespond : Clock::time_point::max();
  try {
    client_ = cluster_ ? std::make_unique<HeadClient>(*cluster_, deadline)
                       : std::make_unique<HeadClient>(head_, deadline);
  } catch (const HeadFailed& failure) {
    // While no head runs, the cluster file may be missing.
    if (failure.kind() != ErrorKind::not_found) throw;
    throw HeadFailed(Error(ErrorKind::unavailable, failure.what()));
  }
}

bool JobSession::has_just_reconnected() const {
  return reconnected_at_ && Clock::now() - *reconnected_at_ < kRejoinTime;
}

JobSession::Clock::time_point JobSession::begin_outage() {
  if (!has_just_reconnected() && !deadline_)
    fmt::print(stderr, "the head is unreachable; reconnecting for up to {} minutes\n", max_outage_.count());
  return Clock::now() + max_outage_;
}

void JobSession::reconnect(Clock::time_point deadline, std::string reason) {
  for (Backoff backoff = kReconnectBackoff; Clock::now() < deadline;) {
    if (deadline_ && Clock::now() >= *deadline_)
      throw_failure(ErrorKind::deadline_exceeded, "the head was still unreachable at the timeout: " + reason);
    if (is_interrupted_ && is_interrupted_())
      throw_failure(ErrorKind::cancelled, "interrupted while the head was unreachable: " + reason);
    std::this_thread::sleep_for(backoff.next());
    try {
      connect();
      reconnected_at_ = Clock::now();
      return;
    } catch (const HeadFailed& failure) {
      if (!failure.is_unreachable()) throw;
      reason = failure.what();
    }
  }
  throw_failure(ErrorKind::unavailable,
                fmt::format("the head has been unreachable for {} minutes: {}", max_outage_.count(), reason));
}

bool wait_until_finished(JobSession& session, const JobIds& ids,
                         std::optional<std::chrono::milliseconds> timeout) {
  using std::chrono::milliseconds;
  constexpr milliseconds kMaxCallTime{5'000};
  if (!timeout) {
    EndlessWait wait(ids);
    while (!session.retry([&](HeadClient& client) { return wait.await(client, kMaxCallTime); })) {
    }
    return true;
  }
  const auto start = std::chrono::steady_clock::now();
  for (;;) {
    auto elapsed = std::chrono::duration_cast<milliseconds>(std::chrono::steady_clock::now() - start);
    milliseconds time = std::min(std::max(*timeout, elapsed) - elapsed, kMaxCallTime);
    if (session.retry([&](HeadClient& client) { return await_jobs(client, ids, time); })) return true;
    if (time < kMaxCallTime) return false;
  }
}

void stop_and_wait(JobSession& session, const JobIds& ids) {
  if (ids.empty()) return;
  session.retry([&](HeadClient& client) { return stop_jobs(client, {.ids = ids}); });
  while (!wait_until_finished(session, ids, std::chrono::seconds(15)))
    fmt::print(stderr, "waiting for job {} to stop\n", fmt::join(ids, ", "));
}

}  // namespace troupe::jobs
