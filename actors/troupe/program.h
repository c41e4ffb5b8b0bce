// Runs an external program from an actor or function and streams its output. When the program has exited,
// none of its descendants is left running.
//
//   troupe::ChildProgram program({.command = {"python3", "train.py", "--lr=0.1"}});
//   while (program.runs(100ms, [](std::string_view text) { std::cout << text; })) {
//     if (troupe::context().cancelled()) program.terminate();
//   }
//   std::cout << program.ending();  // "exited with status 0"
//
// The caller owns the object, and one thread at a time may use it. The calling process becomes a subreaper.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/detail/library_abi.h"

namespace troupe {

struct ProgramOptions {
  // The program, which is looked up as a shell in the working directory would, and its arguments.
  std::vector<std::string> command{};
  std::vector<std::string> environment{};  // NAME=value entries that override the inherited variables.
  std::string folder{};                    // The working directory (default: inherited).
  bool ends_with_thread = false;           // Kills the program when the creating thread exits.
  std::chrono::milliseconds grace{5000};   // The grace period between SIGTERM and SIGKILL.
};

// Returns the paths of the shared libraries that an executable loads on this machine, except for those of the
// operating system's packages and the GPU driver. No code of the executable runs. Returns an empty list if
// this machine cannot load the file.
std::vector<std::string> private_libraries_of(const std::string& executable);

class ChildProgram {
 public:
  // Receives standard output and standard error.
  using OnOutput = std::function<void(std::string_view)>;

  // Throws NotFound if the program does not exist, and Failure if it cannot start.
  explicit ChildProgram(const ProgramOptions& options);
  ~ChildProgram();  // Kills the program and its descendants.
  ChildProgram(const ChildProgram&) = delete;
  ChildProgram& operator=(const ChildProgram&) = delete;

  // Waits at most `limit` for output or for the exit. Returns false once the program has exited and all its
  // output has been delivered.
  bool runs(std::chrono::milliseconds limit, const OnOutput& on_output);
  // Sends SIGTERM to the program and its descendants. runs() returns true until all have exited, and sends
  // SIGKILL after the grace period (default: ProgramOptions::grace).
  void terminate();
  void terminate(std::chrono::milliseconds grace_period);

  int pid() const;
  std::uint64_t memory() const;  // Returns the private bytes of the process tree, or 0 after the exit.
  // After the exit, returns the exit status, or 128 plus the signal number.
  int status() const;
  std::string ending() const;       // "was killed by signal 9 (SIGKILL)"
  bool left_others_behind() const;  // Returns whether descendants outlived the program.

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace troupe
