// troupe job list
#include <memory>

#include "actors/jobs/queries.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/job/period.h"

namespace troupe::tools {
namespace {

struct ListOptions {
  std::optional<std::string> head;
  std::vector<std::string> jobs;
  std::vector<std::string> states;
  jobs::JobFilter filter;
  PeriodOptions period;
  bool active = false;
  bool array = false;
  bool json = false;
};

int run_list(const ListOptions& options) {
  std::vector<jobs::JobName> names = jobs::parse_job_names(options.jobs);
  Period period = read_period(options.period);
  jobs::JobFilter filter = options.filter;
  filter.with_programs = true;
  for (JobState state : jobs::kJobStates) {
    bool is_named = std::ranges::find(options.states, name_of(state)) != options.states.end();
    if (is_named || (options.active && state < JobState::succeeded)) filter.states.push_back(state);
  }
  // Release 0.4 did not list these programs, so its readers of JSON get them only on request.
  bool wants_ended = std::ranges::count(options.states, kEndedProgramState) > 0;
  filter.with_ended_programs = wants_ended || (filter.states.empty() && !options.json);
  bool hides_stopped = wants_ended && std::ranges::count(filter.states, JobState::stopped) == 0;
  if (hides_stopped) filter.states.push_back(JobState::stopped);
  // The counts of an array would include the stopped jobs.
  filter.folds_arrays = !options.json && !options.array && names.empty() && !hides_stopped;
  filter.since_ms = period.since;
  filter.until_ms = period.until;
  HeadClient client(options.head);
  filter.ids = jobs::resolve_jobs(client, names);
  JobListTable table;
  std::string lines;
  jobs::for_each_job(client, filter, false, [&](const jobs::BatchJob& job) {
    if (hides_stopped && job.state == JobState::stopped && !job.is_program) return;
    if (options.json)
      lines += json_line(job_summary_json(job));
    else
      table.add(job);
  });
  if (options.json)
    write_output(stdout, lines);
  else
    table.rows().write([](std::string_view part) { write_output(stdout, part); });
  return kOk;
}

}  // namespace

Run add_job_list(App& app) {
  auto options = std::make_shared<ListOptions>();
  app.add_option("JOB", options->jobs, "job or array numbers");
  add_head_option(app, options->head);
  std::vector<std::string> states;
  for (JobState state : jobs::kJobStates) states.emplace_back(name_of(state));
  states.emplace_back(kEndedProgramState);
  limit_to(add_repeated(app, options->states, {"--state", "STATE", "", "all states"})
               ->description("state filter, which may be repeated"),
           states);
  app.add_flag("--active", options->active, "list the jobs that are waiting, running or stopping");
  app.add_flag("--array", options->array, "list each job of an array in its own row");
  add_value(app, options->filter.user, {"--user", "USER", "user filter, as NAME or NAME@HOST", "all users"});
  add_value(app, options->filter.queue, {"--queue", "NAME", "queue filter", "all queues"});
  add_value(app, options->filter.name, {"--name", "NAME", "job name filter", "all names"});
  add_value(app, options->filter.node, {"--node", "NAME", "node filter", "all nodes"});
  add_period_options(app, options->period);
  app.add_flag("--json", options->json, "print one JSON object per job");
  set_help(
      app,
      {.notes =
           {"A period selects the jobs that were waiting or running at some time in it.",
            "An array is one row, unless JOB, --array or --json is given. GPUS is that of each of its jobs.",
            "A program that has exited has the state `ended`. With --json, only --state ended lists it."},
       .examples = {"troupe job list", "troupe job list --active --user ada",
                    "troupe job list --state failed --json"}});
  return [options] { return run_list(*options); };
}

}  // namespace troupe::tools
