// The copy of a Slurm script, with the directives that its node applies. It travels as an entry of the job's
// environment, so the head treats it as a secret and erases it when the job has finished. Pure and
// thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe::slurm {

// Names the directory with the script's copy, its Slurm commands and the state of its steps.
inline constexpr const char* kDirectoryVariable = "TROUPE_SLURM_DIRECTORY";
// The file in it that has the NUL-terminated entries for which describes_allocation() holds.
inline constexpr const char* kAllocationFile = "/allocation";

// The `troupe` executable acts as these commands when it is called through a link with their name.
inline constexpr const char* kCommands[] = {"sacct", "sbatch", "scancel", "scontrol",
                                            "sinfo", "squeue", "srun"};

// Returns whether srun needs this NAME=VALUE entry of the job's environment, or sets it for its tasks.
inline bool describes_allocation(const std::string& entry) {
  return entry.starts_with("SLURM_JOB") || entry.starts_with("SLURM_GPUS_ON_NODE=") ||
         entry.starts_with("SLURM_CONF=") || entry.starts_with("SLURM_LAUNCH_NODE_IPADDR=");
}

// The directive --signal.
struct LimitSignal {
  int number = 0;
  std::int64_t lead_ms = 0;    // It is sent this long before the time limit.
  bool is_for_script = false;  // Otherwise, it is for the tasks of the steps.
};

struct SubmittedScript {
  std::size_t word = 0;  // The index of the script's path in the job's command.
  bool appends_output = false;
  LimitSignal signal = {};
  std::string required_nodes = {};  // A hostlist without spaces, or empty.
  std::string text = {};
};

std::string to_entry(const SubmittedScript& script);
// Removes the entry. Returns nothing if there is no valid one.
std::optional<SubmittedScript> take_submitted_script(std::vector<std::string>& environment);

}  // namespace troupe::slurm
