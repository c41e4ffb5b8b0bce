// The node agent's orders for a new supervisor. They are passed in a memory file, so that no environment is
// written to disk. Both sides are the same executable, so the encoding has no version. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/os/account.h"
#include "core/os/fd.h"
#include "runtime/slurm/submitted_script.h"

namespace troupe::node_tasks {

// `troupe supervise` reads requests from this descriptor, a SOCK_SEQPACKET socket. Each request is one byte
// with descriptors, of which the first is the memory file. For a task, the control FIFO and an optional port
// claim follow. For an attached command, a socket that receives the exit status follows, and then the
// command's standard input, output and error.
inline constexpr const char* kSuperviseArgument = "supervise";
inline constexpr int kRequestSocket = 3;
inline constexpr std::size_t kMaxRequestDescriptors = 5;
inline constexpr const char* kSupervisorProcessName = "troupe-task";

struct Launch {
  std::string directory;  // The task's directory.
  std::string node_name;
  std::string head;  // The node's values of TROUPE_HEAD and TROUPE_TOKEN.
  std::string token;

  // These are set for the job of a user.
  std::string owner_directory;
  std::optional<Account> account;  // The supervisor remains root, and the command runs as this account.
  std::string cgroup;              // It is set with `account`.
  std::int64_t cpu_units = 0;
  std::vector<dev_t> denied_devices;

  std::vector<std::string> command;
  std::vector<std::string> environment;
  std::vector<std::vector<std::string>> processes;  // The additional variables of each process.
  std::int64_t first_rank = -1;                     // The rank of the first process with --launch gpu.
  bool keeps_last_lines = false;
  std::string workdir;
  std::string tree;
  std::string temporary_directory;  // See TaskId.
  std::string tree_parent;          // It gets kWorkDirectory, the copy of the tree.
  std::vector<int> cpus;            // The command's affinity, or empty.
  bool has_gpus = false;
  std::string requirements;
  std::string image;
  std::optional<slurm::SubmittedScript> slurm;
  bool only_holds_node = false;  // It runs no command, and waits for the steps of a Slurm script.
  std::string refusal;           // If it is set, the task fails for this reason instead of starting.

  std::string output_file;
  std::string error_file;
  bool appends = false;

  std::int64_t grace_ms = 0;
  std::int64_t time_limit_ms = 0;  // For each of these three, 0 means no limit.
  std::int64_t agent_timeout_ms = 0;
  std::int64_t memory_limit = 0;

  bool is_interactive = false;
  bool is_attached = false;  // This is a command in the allocation of a running task.
  bool has_terminal = false;
};

Result<UniqueFd> store_launch(const Launch& launch);
Result<Launch> load_launch(int file);

}  // namespace troupe::node_tasks
