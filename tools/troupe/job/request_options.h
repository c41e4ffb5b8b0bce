// The options of `troupe job submit` and `troupe job shell`.
//
// The PlanOptions must outlive the parser. Thread: main. Errors: UsageError, and Failed for a job file.
#pragma once

#include "tools/troupe/cli/app.h"
#include "actors/jobs/request.h"

namespace troupe::tools {

struct PlanOptions {
  JobPlan plan;
  std::string memory;
};

// Adds the options that describe an allocation.
void add_allocation_options(App& app, PlanOptions& options);
// Adds the options that apply only to a submitted command.
void add_batch_options(App& app, JobPlan& plan);

// Returns the words that follow the options. Throws if the first one is an unknown option.
std::vector<std::string> command_after_options(const App& app);
// Returns the plan of a parsed command line, including its command, and prints notes about the options.
JobPlan parsed_plan(const App& app, const PlanOptions& options);
// Fills in the plan from the job file that its command names. Options override the file.
void merge_job_file(const App& app, JobPlan& plan);

}  // namespace troupe::tools
