#include "actors/jobs/session.h"

#include <fmt/core.h>

#include <thread>

namespace troupe::tools {
namespace {

constexpr std::chrono::minutes kMaxOutage{10};
constexpr std::chrono::milliseconds kReconnectInterval{200};
constexpr std::chrono::seconds kRejoinTime{15};

}  // namespace

bool JobSession::has_just_reconnected() const {
  return reconnected_at_ && Clock::now() - *reconnected_at_ < kRejoinTime;
}

JobSession::Clock::time_point JobSession::begin_outage() {
  if (!has_just_reconnected())
    fmt::print(stderr, "the head is unreachable; reconnecting for up to {} minutes\n", kMaxOutage.count());
  return Clock::now() + kMaxOutage;
}

void JobSession::reconnect(Clock::time_point deadline, std::string reason) {
  client_.reset();  // A thread can have only one event loop.
  while (Clock::now() < deadline) {
    std::this_thread::sleep_for(kReconnectInterval);
    try {
      client_ = std::make_unique<HeadClient>(head_);
      reconnected_at_ = Clock::now();
      return;
    } catch (const HeadFailed& failure) {
      // While no head runs, the cluster file may be missing.
      if (!failure.is_unreachable() && failure.kind != ErrorKind::not_found) throw;
      reason = failure.what();
    }
  }
  throw Failed(fmt::format("the head has been unreachable for {} minutes: {}", kMaxOutage.count(), reason));
}

}  // namespace troupe::tools
