#include "actors/serve/process/replica_program.h"

#include <algorithm>
#include <cstdio>

namespace troupe::serve {

ReplicaProgram::ReplicaProgram(const ProcessOptions& options)
    : program_({.command = options.command, .environment = options.environment, .folder = options.directory}),
      title_(options.title) {}

bool ReplicaProgram::runs(std::chrono::milliseconds limit) {
  constexpr std::size_t kKeptBytes = 4096;
  return program_.runs(limit, [&](std::string_view text) {
    last_output_time_ = std::chrono::steady_clock::now();
    last_output_ += text;
    last_output_.erase(0, last_output_.size() - std::min(last_output_.size(), std::size_t{kKeptBytes}));
    line_ += text;
    for (std::size_t end = 0; (end = line_.find('\n')) != line_.npos || line_.size() > kKeptBytes;) {
      std::printf("%s: %s\n", title_.c_str(), line_.substr(0, end).c_str());
      line_.erase(0, end == line_.npos ? end : end + 1);
    }
    std::fflush(stdout);
  });
}

// SIGKILL would not let the supervisor terminate the processes that have left the group.
void ReplicaProgram::stop() {
  terminate();
  while (runs(std::chrono::milliseconds(50))) {
  }
}

}  // namespace troupe::serve
