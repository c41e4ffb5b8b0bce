// Slurm's commands, which are links to the `troupe` executable (docs/guides/slurm-commands.md).
//
// Thread: main.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/troupe/command.h"

namespace troupe::tools {

// Runs the command and returns its exit status if the first argument is the name of one. It prints all
// errors.
std::optional<int> run_slurm_command(const std::vector<std::string>& arguments);

Run add_slurm(App& app);  // troupe slurm

namespace slurm_commands {

// Returns the path of an installed Slurm's command, unless this process is in a Slurm job of Troupe or the
// user prefers Troupe.
std::optional<std::string> find_real_command(const std::string& name);

// Each takes the words after the command's name. Errors: Failure, Failed and HeadFailed.
using Words = std::vector<std::string>;
int run_sacct(const Words& words);
int run_sbatch(const Words& words);
int run_scancel(const Words& words);
int run_scontrol(const Words& words);
int run_sinfo(const Words& words);
int run_squeue(const Words& words);
int run_srun_outside_job(const Words& words);

}  // namespace slurm_commands
}  // namespace troupe::tools
