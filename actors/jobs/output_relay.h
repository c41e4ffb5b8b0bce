// Tells the keeper the last of what a command writes: every second, less often when it is much.
//
// Owner and thread: the one of a runner that attends the command. It never waits. Errors: none; what did not
// arrive is told again with the next.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "actors/jobs/job_keeper.h"

namespace troupe::jobs {

class OutputRelay {
 public:
  OutputRelay(Handle<JobKeeper> keeper, std::uint64_t job);

  void add(std::string_view text);
  void look();   // tells it, if it is time
  void flush();  // now: before later calls of this thread

 private:
  Handle<JobKeeper> keeper_;
  std::uint64_t job_, process_ = 0;
  std::string untold_;
  std::uint64_t end_ = 0, sent_ = 0;  // bytes in all: written, and up to the end of what is on its way
  Future<void> told_;
  std::chrono::steady_clock::time_point next_;
};

}  // namespace troupe::jobs
