// Formats batch jobs as text and JSON, for the commands and the dashboard. Any thread may call these
// functions.
#pragma once

#include <nlohmann/json.hpp>

#include "actors/jobs/records.h"
#include "tools/client/table.h"

namespace troupe::tools {

// The head does not know whether a program has succeeded.
inline constexpr const char* kEndedProgramState = "ended";

// Returns "7", or "12 (7_4)" for a job of an array.
std::string job_label(const jobs::BatchJob& job);
// Returns the run time of all attempts, including the running one.
double run_seconds(const jobs::BatchJob& job);
jobs::JobIds dependencies_of(const JobSpec& spec);
// Returns, for example, "98 succeeded, 2 failed".
std::string summarize_states(const std::vector<jobs::BatchJob>& jobs);

// These take the `state_counts` of an array. Its state is that of its most active job, or its worst result.
JobState state_of_array(const std::vector<std::uint32_t>& counts);
std::string summarize_states(const std::vector<std::uint32_t>& counts);
// Returns, for example, "100 jobs: 98 succeeded, 2 failed; exited with status 1" for an array.
std::string note_of(const jobs::BatchJob& job);

// The table of `troupe job list`.
class JobListTable {
 public:
  void add(const jobs::BatchJob& job);
  const Table& rows() const { return table_; }

 private:
  Table table_{{"JOB", "NAME", "STATE", "NODE", "TIME", "SUBMITTED", "USER", "QUEUE", "GPUS", "NOTE"}};
  std::uint64_t submission_ = 0;  // Its jobs share the following cells.
  std::string age_, gpus_;
};

std::string job_table(const std::vector<jobs::BatchJob>& jobs);
// Returns an object of `troupe job list --json`.
nlohmann::ordered_json job_summary_json(const jobs::BatchJob& job);
// Returns the object of `troupe job status --json`.
nlohmann::ordered_json job_details_json(const jobs::BatchJob& job);
// Returns compact JSON and a newline. Bytes that are not UTF-8 become U+FFFD.
std::string json_line(const nlohmann::ordered_json& value);

}  // namespace troupe::tools
