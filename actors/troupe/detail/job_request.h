// A job as described by options, a job file or troupe::jobs::Job. It is not a public type.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/cluster/job_states.h"

namespace troupe::jobs::detail {

struct JobRequest {
  std::string name;
  std::vector<std::string> command;
  std::string workdir;
  bool uploads = false;
  std::vector<std::string> environment;  // NAME=VALUE, or NAME for this process's value.
  double cpus = 1;
  double gpus = 0;
  double memory = 0;
  std::vector<std::string> resources;  // NAME=AMOUNT
  std::string node;
  std::vector<std::string> labels;
  std::uint32_t nodes = 1;
  std::string launch;  // It is "once", "node", "gpu" or empty.
  std::string queue;
  std::int32_t priority = 0;
  std::optional<std::chrono::milliseconds> estimate;
  std::optional<std::chrono::milliseconds> time_limit;
  std::optional<std::chrono::milliseconds> grace_period;
  std::uint32_t retries = 0;
  bool preemptible = false;
  bool no_requeue = false;
  std::string output;
  std::string error;
  std::string array;
  std::vector<std::string> after;
  bool hold = false;
  std::string required_topology = {}, preferred_topology = {};
  std::optional<std::chrono::milliseconds> topology_wait = {};
  std::vector<std::string> after_any = {}, after_failure = {};
  std::string begin = {};
  std::vector<std::string> excluded_nodes = {};  // Each is a name, or a list such as "n[1-3],m".
  std::string requirements = {}, image = {};
  // Those of "cpus", "gpus", "memory", "nodes" and "priority" that were set, and so override #SBATCH lines.
  std::vector<std::string> explicit_numbers = {};
};

}  // namespace troupe::jobs::detail
