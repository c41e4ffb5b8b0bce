// Formats batch jobs as text and JSON, for the commands and the dashboard. Any thread may call these
// functions.
#pragma once

#include <cstdio>
#include <nlohmann/json.hpp>
#include <string_view>

#include "actors/jobs/records.h"

namespace troupe::tools {

const char* job_state_name(JobState state);
const char* launch_name(wire::JobLaunch launch);
const char* attempt_cause_name(wire::AttemptCause cause);  // It is "running" for NONE.

// Returns "7", or "12 (7_4)" for a job of an array.
std::string job_label(const BatchJob& job);
// Returns the names in their order, each only once.
std::vector<std::string> distinct_nodes(const std::vector<std::string>& nodes);
// Returns the distinct nodes of the latest attempt, or none while the job is waiting.
std::vector<std::string> current_nodes(const BatchJob& job);
// Returns the run time of all attempts, including the running one.
double run_seconds(const BatchJob& job);
// Returns the words as a shell would need them.
std::string quoted_command(const std::vector<std::string>& command);
// Returns, for example, "98 succeeded, 2 failed".
std::string summarize_states(const std::vector<BatchJob>& jobs);

// Returns the table of `troupe job list`.
std::string job_table(const std::vector<BatchJob>& jobs);
// Returns an object of `troupe job list --json`.
nlohmann::ordered_json job_summary_json(const BatchJob& job);
// Returns the object of `troupe job status --json`.
nlohmann::ordered_json job_details_json(const BatchJob& job);
// Returns compact JSON and a newline. Bytes that are not UTF-8 become U+FFFD.
std::string json_line(const nlohmann::ordered_json& value);

// Writes and flushes the bytes. Throws Failed, except that a closed pipe ends the process with SIGPIPE.
void write_output(std::FILE* stream, std::string_view bytes);

}  // namespace troupe::tools
