// Reads the #SBATCH lines of a script by the rules of Slurm's sbatch (docs/reference/slurm-scripts.md).
//
// Thread: any. The functions read only the environment, for --export. Errors: InvalidOption.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/jobs/request.h"
#include "actors/jobs/slurm_options.h"
#include "runtime/slurm/submitted_script.h"

namespace troupe::jobs {

// What a script asks of its nodes. A number is 0 if it is not given.
struct SlurmResources {
  std::uint32_t min_nodes = 0, max_nodes = 0;
  std::uint32_t tasks = 0, tasks_per_node = 0, tasks_per_gpu = 0;
  std::uint32_t cpus_per_task = 0, cpus_per_gpu = 0, min_cpus = 0;
  std::uint32_t gpus = 0, gpus_per_node = 0, gpus_per_task = 0;
  double memory = 0, memory_per_cpu = 0, memory_per_gpu = 0;  // In bytes.
  bool is_exclusive = false;
  std::vector<std::string> node_names;
  std::vector<GivenOption> features;  // Of --constraint, and the type of the GPUs.
};

struct SbatchDirectives {
  JobRequest request;  // The directives that mean the same as an option of `troupe job submit`.
  SlurmResources resources;
  ExportedVariables exported;
  slurm::SubmittedScript script;       // Its text and word are not set.
  std::string output, error;           // With Slurm's patterns.
  std::vector<std::string> variables;  // The SLURM_ variables that repeat a directive.
  std::string comment;
  bool is_singleton = false;
  bool is_parsable = false, is_quiet = false, waits = false;  // These concern only the sbatch command.
  std::vector<std::string> notes;
};

// Directives end at the script's first command, and begin in the first column.
bool has_directives(std::string_view script);
// Returns the number of the first line that looks like a directive but is none.
std::optional<std::size_t> find_ignored_directive(std::string_view script);

// The overrides are words of a command line, which take precedence over the script.
SbatchDirectives parse_directives(std::string_view script, const std::vector<std::string>& overrides = {});

std::span<const SlurmOption> sbatch_options();

bool is_sbatch_option(std::string_view name);  // It takes a name with its dashes, or a letter with one.

}  // namespace troupe::jobs
