// Passes the output of a task's processes to its log and its output files. The output of several processes is
// merged at line ends.
//
// Owner: TaskSupervisor. Thread: the supervisor's only thread.
#pragma once

#include <poll.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "runtime/agent/tasks/launch.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {

class TaskOutput {
 public:
  struct WriteEnds {
    UniqueFd output;
    UniqueFd error;  // It is empty if the process must use `output` for both streams.
  };

  explicit TaskOutput(const Launch& launch)
      : account_(launch.account), log_(launch.directory), merges_lines_(launch.processes.size() > 1) {}

  Result<void> open_files(const Launch& launch);
  // Processes are numbered from 0 in the order of these calls.
  Result<WriteEnds> add_process();

  void add_waits(std::vector<pollfd>& waits) const;
  // Reads once from each pipe, and releases the incomplete lines that have waited too long. Never waits for
  // input.
  void pump();
  // Reads what is left after the processes have exited.
  void drain();
  bool has_incomplete_lines() const;

  // Writes a line of Troupe's own to standard error.
  void note(const std::string& text);

  LogWriter& log() { return log_; }

  // Returns the reason why an output file is incomplete.
  const std::optional<std::string>& failure() const { return failure_; }
  // Returns the failure_excerpt() of the process.
  std::string last_lines(std::size_t process) const;

 private:
  struct Stream {
    UniqueFd pipe;
    std::size_t process = 0;
    bool is_error = false;
    std::string held;  // An incomplete line.
    std::chrono::steady_clock::time_point held_since;
  };
  struct File {
    std::string path;
    UniqueFd descriptor;
  };

  // Streams that go to the same file share a pipe, which keeps their order.
  bool shares_file() const;
  bool read_from(Stream& stream);  // Returns whether there was output.
  void release(Stream& stream, std::size_t count);
  void write(bool is_error, std::string_view bytes);
  void fail(File& file);

  std::optional<Account> account_;  // It opens and writes the output files.
  LogWriter log_;
  bool merges_lines_;
  std::vector<Stream> streams_;
  std::vector<std::string> tails_;  // One for each process.
  File output_file_;
  File error_file_;
  bool is_mid_line_ = false;  // Standard error ends in an incomplete line.
  std::optional<std::string> failure_;
};

}  // namespace troupe::node_tasks
