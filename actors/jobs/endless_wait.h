// A wait that continues until its jobs have finished. It tells the deadlock detector what depends on them,
// and prints the head's warning.
//
// It must be a local variable. Errors: as in queries.h.
#pragma once

#include <chrono>
#include <string>
#include <utility>

#include "actors/jobs/queries.h"
#include "runtime/waits/thread_waits.h"

namespace troupe::jobs {

class EndlessWait {
 public:
  explicit EndlessWait(JobIds ids) : ids_(std::move(ids)) {}
  bool await(HeadClient& client, std::chrono::milliseconds timeout);  // As await_jobs().

 private:
  JobIds ids_;
  ThreadWait visible_{ids_};
  BlockedWork blocked_;
  std::chrono::steady_clock::time_point next_look_;
  std::string warning_;
};

}  // namespace troupe::jobs
