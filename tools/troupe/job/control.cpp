// troupe job stop, hold and release
#include <fmt/core.h>

#include <memory>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/queries.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/job/wait.h"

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

struct ControlOptions {
  std::optional<std::string> head;
  std::vector<std::string> jobs;
  jobs::JobFilter filter;
  bool all = false;

  bool has_filter() const { return !filter.name.empty() || !filter.user.empty() || !filter.queue.empty(); }
};

int run_stop(jobs::JobSession& session, const jobs::JobFilter& filter, bool is_by_number) {
  jobs::JobIds stopped = session.retry([&](HeadClient& client) { return jobs::stop_jobs(client, filter); });
  if (is_by_number) {
    stopped = filter.ids;
  } else {
    // An earlier request may have begun to stop other matches.
    jobs::JobFilter stopping = filter;
    stopping.states = {JobState::stopping};
    for (const jobs::BatchJob& job :
         session.retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, stopping); }))
      stopped.push_back(job.id);
    std::ranges::sort(stopped);
    stopped.erase(std::unique(stopped.begin(), stopped.end()), stopped.end());
  }
  if (stopped.empty()) {
    std::fputs("no unfinished jobs match\n", stderr);
  } else {
    wait_for_jobs(session, stopped, Expected::stop);
  }
  return kOk;
}

void print_changed(const jobs::JobIds& changed, const char* verb) {
  if (changed.size() == 1) {
    fmt::print("job {} {}\n", changed.front(), verb);
  } else {
    fmt::print("{} jobs {}\n", changed.size(), verb);
  }
  std::fflush(stdout);
}

// Naming a job that cannot be held is an error, because the user expects that it will not run.
int run_hold(jobs::JobSession& session, const jobs::JobFilter& filter, bool is_by_number) {
  print_changed(jobs::hold_jobs(session.client(), filter), "held");
  jobs::JobFilter others = filter;
  others.states = {JobState::running, JobState::stopping};
  if (is_by_number)
    others.states.insert(others.states.end(), {JobState::succeeded, JobState::failed, JobState::stopped});
  std::vector<jobs::BatchJob> unaffected = jobs::list_batch_jobs(session.client(), others);
  if (unaffected.empty()) return kOk;
  auto named = std::ranges::find_if(unaffected, [&](const jobs::BatchJob& job) {
    return std::ranges::find(filter.ids, job.id) != filter.ids.end();
  });
  if (named != unaffected.end())
    throw Failed(fmt::format("only a waiting job can be held, and the state of job {} is {}",
                             job_label(*named), name_of(named->state)));
  fmt::print(stderr, "note: only waiting jobs can be held; not affected: {}\n", summarize_states(unaffected));
  return kOk;
}

int run_release(jobs::JobSession& session, const jobs::JobFilter& filter, bool /*is_by_number*/) {
  print_changed(jobs::release_jobs(session.client(), filter), "released");
  return kOk;
}

Run add_control(App& app, int (*action)(jobs::JobSession&, const jobs::JobFilter&, bool)) {
  auto options = std::make_shared<ControlOptions>();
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
  std::string path = command_path(app);
  set_help(app, {.notes = {"A job must match all of JOB, --name, --user and --queue that are given."},
                 .examples = {path + " 7 8 9", path + " --user ada --name train"}});
  return [options, action] {
    if (options->jobs.empty() && !options->has_filter() && !options->all)
      throw UsageError("JOB is required, unless --name, --user, --queue or --all selects the jobs");
    std::vector<jobs::JobName> names = jobs::parse_job_names(expand_index_ranges(options->jobs));
    jobs::JobSession session(options->head);
    jobs::JobFilter filter = options->filter;
    filter.ids = session.retry([&](HeadClient& client) { return jobs::resolve_jobs(client, names); });
    return action(session, filter, !names.empty() && !options->has_filter());
  };
}

}  // namespace

Run add_job_stop(App& app) { return add_control(app, run_stop); }
Run add_job_hold(App& app) { return add_control(app, run_hold); }
Run add_job_release(App& app) { return add_control(app, run_release); }

}  // namespace troupe::tools
