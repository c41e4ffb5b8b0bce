// Prints the output of batch jobs. Thread: main. Errors: HeadFailed and Failure.
#pragma once

#include <cstdio>

#include "actors/jobs/log_reader.h"

namespace troupe::tools {

// Writes and flushes the bytes. A closed pipe ends the process with SIGPIPE.
void write_output(std::FILE* stream, std::string_view bytes);
void write_job_output(bool is_error, std::string_view bytes);

// Also prints why the job is waiting or did not succeed.
void print_job_log(jobs::JobSession& session, std::uint64_t id, const jobs::LogSelection& selection);

}  // namespace troupe::tools
