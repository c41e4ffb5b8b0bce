// The options with which the commands that change jobs select them.
//
// Thread: main. Errors: UsageError, HeadFailed, and NotFound for an unknown job.
#pragma once

#include <memory>

#include "actors/jobs/queries.h"
#include "actors/jobs/session.h"
#include "tools/troupe/cli/app.h"

namespace troupe::tools {

struct JobSelection {
  std::optional<std::string> head;
  std::vector<std::string> jobs;
  jobs::JobFilter filter;
  bool all = false;

  bool has_filter() const { return !filter.name.empty() || !filter.user.empty() || !filter.queue.empty(); }
};

// Each example has the arguments that follow the command.
std::shared_ptr<JobSelection> add_job_selection(App& app, const std::vector<std::string>& examples);

class SelectedJobs {
 public:
  explicit SelectedJobs(const JobSelection& selection);

  const std::vector<jobs::JobName> names;
  const bool is_by_number;  // No filter narrows the selection.
  jobs::JobSession session;
  jobs::JobFilter filter;
};

void print_changed(const jobs::JobIds& changed, const char* verb);

}  // namespace troupe::tools
