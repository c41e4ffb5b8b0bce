// The commands `srun` and `scontrol` of a Slurm script, which are links to this executable
// (runtime/supervisor/slurm_directory.h). Thread: the process's only one.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace troupe::tools {

// Takes the whole command line. Returns the exit status, or nothing if the program has another name. It
// prints all errors.
std::optional<int> run_slurm_command(const std::vector<std::string>& arguments);

}  // namespace troupe::tools
