// The messages between `srun` and the runner of a step on one node, which are the same release.
//
// One thread at a time may use a reader. Nothing here blocks, except for reading a descriptor.
#pragma once

#include <csignal>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/os/fd.h"

namespace troupe::tools {

enum class FrameType : char {
  // To the runner. Lists are strings that each end in NUL.
  environment = 'E',  // The list of the variables that all tasks share.
  command = 'C',      // A list: the directory, and then the words. `number` tasks follow.
  task = 'T',         // Starts task `number`. A list: its CPUs, its GPUs, and its own variables.
  input = 'I',        // For task `number`, or for kAllTasks. Without bytes, it closes the input of all tasks.
  signal = 'K',       // Sends the signal `number` to all processes.
  // From the runner.
  ready = 'R',   // It has started, or has delivered the previous input.
  output = '1',  // Of task `number`.
  error = '2',
  exit = 'X',  // The bytes are the wait status of task `number` in decimal. Its output is complete.
};

inline constexpr std::uint32_t kAllTasks = UINT32_MAX;
inline constexpr std::size_t kStepChunkBytes = 1 << 16;

struct Frame {
  FrameType type = FrameType::ready;
  std::uint32_t number = 0;
  std::string bytes = {};
};

std::string encode_frame(const Frame& frame);
std::string encode_list(const std::vector<std::string>& items);
std::vector<std::string> decode_list(std::string_view bytes);

class FrameReader {
 public:
  // Reads once. Returns false at the end of the stream.
  bool read_from(int descriptor);
  std::optional<Frame> next();
  // Returns whether next() has met bytes that are no frame. It then returns nothing more.
  bool is_damaged() const { return is_damaged_; }

 private:
  std::string unread_;
  bool is_damaged_ = false;
};

// Reads once, and closes the descriptor at the end of the stream. Returns nothing if it would block.
std::string read_chunk(UniqueFd& from);
// Writes to a non-blocking descriptor and removes the written bytes. If it has no reader, it is closed.
void write_pending(UniqueFd& to, std::string& pending);

// Blocks the signals that `srun` passes on to its tasks, as well as SIGURG and SIGPIPE, and returns the set
// without SIGPIPE.
sigset_t block_step_signals();

}  // namespace troupe::tools
