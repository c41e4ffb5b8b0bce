// Prints the output of batch jobs, and how they ended. Thread: main. Errors: HeadFailed and Failure.
#pragma once

#include <cstdio>

#include "actors/jobs/log_reader.h"

namespace troupe::tools {

// Writes and flushes the bytes. A closed pipe ends the process with SIGPIPE.
void write_output(std::FILE* stream, std::string_view bytes);
void write_job_output(bool is_error, std::string_view bytes);

// Also prints why the job is waiting or did not succeed.
void print_job_log(jobs::JobSession& session, std::uint64_t id, const jobs::LogSelection& selection);

int exit_status_of(const jobs::BatchJob& job);  // Of a finished job.
// Prints the final line of a finished job, and returns its exit status.
int report_job_end(const jobs::BatchJob& job);

// Returns the node and the last lines of the process that failed the latest attempt of a job with --launch,
// or an empty string.
std::string describe_first_failure(const jobs::BatchJob& job);

}  // namespace troupe::tools
