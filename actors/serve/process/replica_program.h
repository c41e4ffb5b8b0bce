// The process of a replica. Its output is copied to this process's log, line by line.
//
// Owner: a worker. Thread: one at a time. Errors: Failure, if it cannot start.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "actors/serve/model/model.h"
#include "troupe/program.h"

namespace troupe::serve {

struct ProcessOptions {
  std::vector<std::string> command;
  std::vector<std::string> environment;  // NAME=value
  std::string directory;                 // The working directory, with the model's files.
  std::string title;                     // The prefix of each line of its output.
  ProcessLimits limits;
  std::size_t warmup_requests = 0;
};

class ReplicaProgram {
 public:
  explicit ReplicaProgram(const ProcessOptions& options);
  ~ReplicaProgram() { stop(); }
  ReplicaProgram(const ReplicaProgram&) = delete;
  ReplicaProgram& operator=(const ReplicaProgram&) = delete;

  // Waits at most `limit` for output or for the exit. The process blocks if this is not called regularly.
  bool runs(std::chrono::milliseconds limit = {});
  void terminate() { program_.terminate(); }
  void stop();  // Terminates the process and waits for its exit.
  std::string ending() const { return program_.ending(); }
  const std::string& last_output() const { return last_output_; }
  std::chrono::steady_clock::time_point last_output_time() const {
    return last_output_time_;
  }  // Or its start.

 private:
  ChildProgram program_;
  std::string title_;
  std::string line_;  // The last one, while it is incomplete.
  std::string last_output_;
  std::chrono::steady_clock::time_point last_output_time_ = std::chrono::steady_clock::now();
};

}  // namespace troupe::serve
