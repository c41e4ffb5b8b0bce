// How much memory processes and this machine use, read from /proc and the control group. Any thread.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace troupe {

// Bytes; `total` 0: not known.
struct MachineMemory {
  std::uint64_t total = 0, available = 0;
};

// A process and its children, down to a bounded number of them.
std::vector<pid_t> process_tree(pid_t process);

// Returns the resident bytes of one process that are neither files nor shared memory.
std::uint64_t anonymous_bytes(pid_t process);

// Bytes that are the process's own, and its children's, down to a bounded number of them: neither files nor
// shared memory. 0 when it has ended.
std::uint64_t private_memory(pid_t process);

// Of the machine, or of this process's control groups where they leave less.
MachineMemory machine_memory();

}  // namespace troupe
