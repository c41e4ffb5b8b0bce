// Decides whether the error rate of a new version has jumped above that of the version before it.
//
// Pure: the caller supplies the time and the counts. Owner: the gateway, under its lock.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "actors/serve/deployment/messages.h"

namespace troupe::serve {

struct ErrorCounts {
  std::uint64_t successes = 0;
  std::uint64_t errors = 0;
};

class ErrorWatch {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // `start` has the counts of the new version at the switch.
  ErrorWatch(const RollbackRule& rule, ErrorCounts previous_version, ErrorCounts start, Time now);
  // Returns the reason for a rollback, or an empty string. The watch ends when the window is over and the
  // version has received enough requests to be judged, and a day after the window at the latest.
  std::string update(ErrorCounts counts, Time now);

 private:
  RollbackRule rule_;
  double baseline_;
  ErrorCounts start_;
  Time end_;
  bool has_ended_;
};

}  // namespace troupe::serve
