// The connection of `srun` to the runner on one node. On srun's own node, the runner is a child process. For
// another node, the child is `troupe job exec`, which runs the runner there.
//
// Owner: srun. Thread: its only one. Errors: Failure, which names the node. The child is killed when this
// process exits.
#pragma once

#include <poll.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "core/os/child_process.h"
#include "tools/troupe/slurm/step_frames.h"

namespace troupe::tools {

// With this, a job and a node's rank as its arguments, `srun` calls relay_to_runner().
inline constexpr const char* kRelayArgument = "--troupe-step-relay";
// Replaces this process by `troupe job exec`.
int relay_to_runner(const std::string& job, const std::string& rank);

class StepChannel {
 public:
  StepChannel(std::uint32_t rank, std::string node);

  void add_waits(std::vector<pollfd>& waits) const;
  // Never blocks on the runner. Returns the frames that have arrived.
  std::vector<Frame> exchange();
  void send(const std::string& frames) { pending_ += frames; }

  const std::string& node() const { return node_; }
  bool is_local() const { return is_local_; }
  bool is_open() const { return static_cast<bool>(output_); }
  // Throws the error for a channel that has closed too early.
  [[noreturn]] void fail() const;
  // Gives the runner a few seconds to kill the processes that the tasks have left behind.
  void finish();

 private:
  void connect();

  std::uint32_t rank_;
  std::string node_;
  bool is_local_;
  bool has_answered_ = false;
  int connections_ = 0;
  std::chrono::steady_clock::time_point notice_time_;
  std::optional<ChildProcess> child_;
  UniqueFd input_, output_, errors_;
  FrameReader reader_;
  std::string pending_;
  std::string messages_;  // The child's standard error.
};

}  // namespace troupe::tools
