// Converts a JobRequest to the JobSpec that the head receives.
//
// Thread: any. Errors: InvalidOption, and NotFound for a missing directory.
#pragma once

#include <string>

#include "actors/jobs/errors.h"
#include "actors/jobs/records.h"
#include "troupe/detail/job_request.h"

namespace troupe::jobs {

using detail::JobRequest;

// Validates the request and prints warnings. The caller sets the dependencies, the array limit and the
// upload.
JobSpec make_job_spec(const JobRequest& request);

// Restricts the job to nodes that have the label.
void require_label(JobSpec& spec, const std::string& label);

// Returns the output pattern that expands to exactly this text.
std::string escape_percent(const std::string& text);

// A size below 1 MiB is almost certainly missing its unit.
bool memory_lacks_unit(double bytes);
std::string describe_missing_unit(const char* field, double bytes);

}  // namespace troupe::jobs
