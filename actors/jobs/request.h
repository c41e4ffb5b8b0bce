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

// The settings that can be in JobRequest::explicit_numbers.
inline constexpr const char* kNumberKeys[] = {"cpus", "gpus", "memory", "nodes", "priority"};

// What happens if the jobs of an array would write the same output file.
enum class SharedOutput : std::uint8_t { refuse, warn };

// Validates the request and prints warnings. The caller sets the dependencies, the array limit and the
// upload.
JobSpec make_job_spec(const JobRequest& request, SharedOutput shared = SharedOutput::refuse);

std::string absolute_workdir(const JobRequest& request);

// Returns the names in lists such as "n[1-3],m".
std::vector<std::string> expand_excluded_nodes(const std::vector<std::string>& lists);

// Restricts the job to nodes that have the label.
void require_label(JobSpec& spec, const std::string& label);

// Returns the output pattern that expands to exactly this text.
std::string escape_percent(const std::string& text);

// A size below 1 MiB is almost certainly missing its unit.
bool memory_lacks_unit(double bytes);
std::string describe_missing_unit(const char* field, double bytes);

}  // namespace troupe::jobs
