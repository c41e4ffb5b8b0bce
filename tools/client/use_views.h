// Shows what an attempt of a batch job has actually used. Any thread. Errors: HeadFailed.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "actors/jobs/queries.h"

namespace troupe::tools {

// Each text is empty if there is no measurement.
struct UseTexts {
  std::string cpu, memory, gpu;
};
UseTexts describe_use(const JobAttempt& attempt, const JobSpec& spec);

// Returns null if there is no measurement. docs/reference/jobs.md describes the keys.
nlohmann::ordered_json use_json(const JobAttempt& attempt, const JobSpec& spec);
// Returns [seconds, CPUs, memory, GPU utilization or null] for each sample.
nlohmann::ordered_json use_samples_json(const JobAttempt& attempt);

// Returns a row for each node of the newest 1,000 running jobs, with "job", "name", "user", "node", "cpu"
// (the CPUs in use), "reserved_cpus", "memory" and "gpu" (the utilization, or null). An empty `node` matches
// all.
nlohmann::json query_current_use(HeadClient& client, const std::string& node);

}  // namespace troupe::tools
