// A job as the user describes it with options or in a job file, and its conversion to a JobSpec.
//
// Thread: main. Errors: UsageError, and Failed for a missing directory.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "actors/jobs/records.h"

namespace troupe::tools {

struct JobPlan {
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
  std::string launch;  // It is "node", "gpu" or empty.
  std::string queue;
  std::int32_t priority = 0;
  std::optional<std::chrono::milliseconds> estimate;
  std::optional<std::chrono::milliseconds> time_limit;
  std::optional<std::chrono::milliseconds> grace_period;
  std::uint32_t retries = 0;
  bool preemptible = false;
  std::string output;
  std::string error;
  std::string array;
  std::vector<std::string> after;
  bool hold = false;
  std::string required_topology = {}, preferred_topology = {};
  std::optional<std::chrono::milliseconds> topology_wait = {};
};

// Validates the plan and prints warnings. The caller sets the dependencies, the array limit and the upload.
JobSpec make_job_spec(const JobPlan& plan);

// Returns the output pattern that stands for exactly this text.
std::string escape_percent(const std::string& text);

// A size below 1 MiB is almost certainly missing its unit.
bool memory_lacks_unit(double bytes);
std::string describe_missing_unit(const char* field, double bytes);

}  // namespace troupe::tools
