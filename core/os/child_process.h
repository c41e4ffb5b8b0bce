// Owns a child process, so that no path leaves it running or unreaped.
//
// One thread at a time may use an object. core/os/process_tree.h deals with descendants that have left the
// child's process group.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "core/os/fd.h"
#include "core/os/process.h"

namespace troupe {

struct Pipe {
  UniqueFd reader, writer;
};
// Both ends are close-on-exec. `flags` are further flags of pipe2().
Result<Pipe> open_pipe(int flags = 0);

class ChildProcess {
 public:
  static constexpr std::chrono::seconds kKillTimeout{10};

  static Result<ChildProcess> spawn(const SpawnOptions& options);
  ChildProcess(ChildProcess&& other) noexcept;
  ChildProcess& operator=(ChildProcess&&) = delete;
  // Kills a child that is still running, with its process group. If the kernel cannot end it within that
  // timeout, as on a file system that hangs, it remains unreaped.
  ~ChildProcess();

  pid_t pid() const { return pid_; }
  // Sends the signal to the child's process group, or only to the child if it has no group of its own.
  void signal(int number) const;

  // These reap the child, with the results of reap_child().
  std::optional<int> poll();
  std::optional<int> wait_for(std::chrono::steady_clock::duration timeout);
  // Returns a descriptor that is readable once the child has exited, or -1 if the kernel has none.
  int exit_descriptor() const { return exit_.get(); }

  // Leaves the child running. The caller must reap it.
  pid_t release() { return std::exchange(pid_, 0); }

 private:
  ChildProcess(pid_t pid, bool has_group);

  pid_t pid_;
  bool has_group_;
  UniqueFd exit_;
  std::optional<int> status_;
};

}  // namespace troupe
