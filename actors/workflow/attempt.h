// Every attempt of a step's job starts through the `troupe` command, which removes the outputs of the attempt
// before. The head restarts jobs without asking the controller, so only the job itself can do that. It
// also begins to observe the task's files.
//
// The attempt file of a job lists those outputs, and the tasks that have started. Any thread. Errors:
// Failure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actors/workflow/definition.h"

namespace troupe::workflow {

inline constexpr std::string_view kAttemptArgument = "--workflow-attempt";

std::filesystem::path attempt_file(const Workflow& workflow, const std::string& job_name);
// `prepared` is as in StepRecord.
void write_attempt_file(const Workflow& workflow, const std::string& job_name, const Step& step,
                        const Values& prepared);
// Returns whether the file exists, and lacks the task.
bool lacks_task(const std::string& file, std::uint32_t attempt, std::size_t rank);
// Returns a time by which the last attempt had certainly ended, in nanoseconds by the clock of the file
// system, or 0 if the file is missing.
std::int64_t latest_end_of(const std::string& file, std::int64_t duration_ms);
// Returns the logs of the files that the tasks have used, which need not exist.
std::vector<std::string> access_logs(const std::string& file);
void remove_attempt_files(const std::string& file);  // It ignores errors.

// The main function. The arguments are the attempt file and the command, and it returns only after an error.
int start_attempt(char** arguments);

}  // namespace troupe::workflow
