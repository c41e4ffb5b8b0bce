// The command line of `srun`, and the allocation that its environment describes. Any thread may call the
// functions. Errors: InvalidArgument, which names the option.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/jobs/slurm_options.h"

namespace troupe::tools {

struct Allocation {
  std::vector<std::string> nodes;
  std::vector<std::uint32_t> cpus;  // Of each node.
  std::uint32_t gpus = 0;           // Every node has this many.
};

// A number is 0 if it is not given.
struct StepRequest {
  std::uint32_t tasks = 0, nodes = 0, tasks_per_node = 0, first_node = 0;
  std::uint32_t cpus_per_task = 0;
  std::uint32_t job_cpus_per_task = 0;  // It applies if `cpus_per_task` is 0 and the tasks fit.
  std::uint32_t gpus = 0, gpus_per_task = 0;
  std::optional<std::uint32_t> gpus_per_node;
  std::vector<std::string> required_nodes, excluded_nodes;
  bool is_exact = false;  // The step takes only the CPUs of its tasks, and not all of its nodes.
  bool overlaps = false;  // It neither waits for other steps nor makes them wait.
  bool overcommits = false;
  bool is_cyclic = false;
  bool binds_cpus = true;
  bool binds_gpus = true;

  std::vector<std::string> command;
  std::string name, directory;
  jobs::ExportedVariables exported;
  std::string output, error;
  bool appends = false;
  bool has_input = true;
  std::optional<std::uint32_t> input_task;  // By default, all tasks get the input.
  bool has_labels = false;
  bool is_unbuffered = false;
  bool kills_on_bad_exit = false;
  std::uint32_t wait_seconds = 0;  // The other tasks are ended this long after the first has exited.
  bool is_quiet = false;
  std::vector<std::string> notes;
};

std::span<const jobs::SlurmOption> step_options();

Allocation read_allocation(const std::vector<std::string>& environment);
// The SLURM_ variables of the environment provide the defaults.
StepRequest read_step_request(const std::vector<std::string>& words,
                              const std::vector<std::string>& environment);

}  // namespace troupe::tools
