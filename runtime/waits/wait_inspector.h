// Answers the head's question about what this process is waiting for, and carries out its verdict.
//
// Owner: the process. Thread: the control thread. The lanes must outlive it, or have been stopped.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <memory>
#include <optional>
#include <vector>

#include "runtime/waits/lane_waits.h"

namespace troupe {

class WaitInspector {
 public:
  WaitInspector(kj::Timer& timer, const std::vector<std::unique_ptr<Lane>>& lanes)
      : timer_(timer), lanes_(lanes) {}

  // If a lane does not answer soon, it is running the program's code, so the process is active.
  kj::Promise<WaitReport> report();
  void fail(const RequestFailure& failure);  // It has no effect if that wait has ended or changed.

 private:
  struct Answers;
  kj::Promise<WaitReport> collect(kj::TimePoint deadline);
  WaitReport combine(std::vector<LaneWaits> parts);

  kj::Timer& timer_;
  const std::vector<std::unique_ptr<Lane>>& lanes_;
  std::shared_ptr<Answers> answers_;
  // As of the previous report.
  std::uint64_t started_calls_ = 0;
  std::optional<std::uint64_t> wakeups_;
};

}  // namespace troupe
