// The options of the commands that submit a job.
//
// The RequestOptions must outlive the parser. Thread: main. Errors: UsageError, and Failed for a job file.
#pragma once

#include "actors/jobs/job_options.h"
#include "tools/troupe/cli/app.h"

namespace troupe::tools {

struct RequestOptions {
  jobs::JobRequest request;
  std::string memory;
};

// Adds the flags of the table in job_options.h, up to that scope.
void add_job_options(App& app, RequestOptions& options, jobs::JobOption::Scope widest);

// Returns the words that follow the options. Throws if the first one is an unknown option.
std::vector<std::string> command_after_options(const App& app);
// Returns the request of a parsed command line, including its command, and prints notes about the options.
jobs::JobRequest parsed_request(const App& app, const RequestOptions& options);
// Fills in the request from the job file that its command names. Options override the file.
void merge_job_file(const App& app, jobs::JobRequest& request);

}  // namespace troupe::tools
