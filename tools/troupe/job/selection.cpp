#include "tools/troupe/job/selection.h"

#include <fmt/core.h>

#include "actors/jobs/array_spec.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

// Replaces 17_[2-3] with 17_2 and 17_3.
std::vector<std::string> expand_index_ranges(const std::vector<std::string>& words) {
  std::vector<std::string> expanded;
  for (const std::string& word : words) {
    std::size_t open = word.find("_[");
    if (open == std::string::npos || !word.ends_with(']')) {
      expanded.push_back(word);
      continue;
    }
    Result<jobs::ArraySpec> array = jobs::parse_array_spec(word.substr(open + 2, word.size() - open - 3));
    if (!array) throw UsageError("JOB: " + array.error().message);
    for (std::uint32_t index : array->indexes)
      expanded.push_back(fmt::format("{}_{}", word.substr(0, open), index));
  }
  return expanded;
}

std::vector<jobs::JobName> selected_names(const JobSelection& selection) {
  if (selection.jobs.empty() && !selection.has_filter() && !selection.all)
    throw UsageError("JOB is required, unless --name, --user, --queue or --all selects the jobs");
  return jobs::parse_job_names(expand_index_ranges(selection.jobs));
}

}  // namespace

std::shared_ptr<JobSelection> add_job_selection(App& app, const std::vector<std::string>& examples) {
  auto options = std::make_shared<JobSelection>();
  app.add_option("JOB", options->jobs, "job or array numbers");
  add_head_option(app, options->head);
  // An unset shell variable must not widen the selection.
  auto not_empty = [](const std::string& value) -> std::string {
    return value.empty() ? "expected a name, got an empty value" : "";
  };
  add_value(app, options->filter.name, {"--name", "NAME", "select jobs by name", "any name"})
      ->check(not_empty);
  add_value(app, options->filter.user,
            {"--user", "USER", "select jobs by user, as NAME or NAME@HOST", "any user"})
      ->check(not_empty);
  add_value(app, options->filter.queue, {"--queue", "NAME", "select jobs by queue", "any queue"})
      ->check(not_empty);
  app.add_flag("--all", options->all,
               "select all your unfinished jobs; for administrators, those of all users");
  std::vector<std::string> commands;
  commands.reserve(examples.size());
  for (const std::string& example : examples) commands.push_back(command_path(app) + " " + example);
  set_help(app, {.notes = {"A job must match all of JOB, --name, --user and --queue that are given."},
                 .examples = commands});
  return options;
}

SelectedJobs::SelectedJobs(const JobSelection& selection)
    : names(selected_names(selection)),
      is_by_number(!names.empty() && !selection.has_filter()),
      session(selection.head),
      filter(selection.filter) {
  filter.ids = session.retry([&](HeadClient& client) { return jobs::resolve_jobs(client, names); });
}

void print_changed(const jobs::JobIds& changed, const char* verb) {
  if (changed.size() == 1) {
    fmt::print("job {} {}\n", changed.front(), verb);
  } else {
    fmt::print("{} jobs {}\n", changed.size(), verb);
  }
  std::fflush(stdout);
}

}  // namespace troupe::tools
