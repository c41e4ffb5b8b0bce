// troupe job update, requeue and signal
#include <fmt/core.h>

#include <csignal>
#include <cstring>
#include <memory>

#include "actors/jobs/slurm_options.h"
#include "actors/support/settings/section.h"
#include "tools/client/job_views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/job/selection.h"

namespace troupe::tools {
namespace {

int parse_signal(const std::string& given) {
  if (int number = jobs::find_signal(given); number != 0) return number;
  throw UsageError(fmt::format("--signal: expected a name such as USR1, or a number from 1 to {}, got \"{}\"",
                               SIGRTMAX, given));
}

// A job that was named and has not changed is an error. `which` says which jobs can change.
int report_change(SelectedJobs& selected, const jobs::JobIds& changed, const char* verb, const char* which) {
  if (!changed.empty()) print_changed(changed, verb);
  for (const jobs::BatchJob& job : jobs::list_batch_jobs(selected.session.client(), selected.filter)) {
    if (std::ranges::count(selected.filter.ids, job.id) > 0 && !std::ranges::binary_search(changed, job.id))
      throw Failed(fmt::format("only {} can be {}, and the state of job {} is {}", which, verb,
                               job_label(job), name_of(job.state)));
  }
  if (changed.empty()) throw Failed(fmt::format("only {} can be {}, and none matches", which, verb));
  return kOk;
}

}  // namespace

Run add_job_update(App& app) {
  struct Options {
    std::optional<std::chrono::milliseconds> time_limit;
    jobs::JobUpdate update;
  };
  auto options = std::make_shared<Options>();
  add_duration(
      app, options->time_limit,
      {"--time-limit", "DURATION", "new time limit, counted from the start of each attempt", "unchanged"});
  add_integer(app, options->update.priority, {"--priority", "N", "new priority", "unchanged"}, INT32_MIN,
              INT32_MAX);
  add_value(app, options->update.queue, {"--to-queue", "NAME", "new queue of waiting jobs", "unchanged"});
  auto selection =
      add_job_selection(app, {"7 --time-limit 12h", "--queue night --to-queue day --priority 5"});
  return [options, selection, &app] {
    if (options->time_limit) {
      std::string problem =
          settings::describe_missing_time_unit("--time-limit", app.results("--time-limit").back());
      if (!problem.empty()) throw UsageError(problem);
    }
    jobs::JobUpdate update = options->update;
    if (options->time_limit) update.time_limit_ms = options->time_limit->count();
    if (!update.time_limit_ms && !update.priority && update.queue.empty())
      throw UsageError("one of --time-limit, --priority and --to-queue is required");
    SelectedJobs selected(*selection);
    return report_change(selected, jobs::update_jobs(selected.session.client(), selected.filter, update),
                         "updated", "an unfinished job");
  };
}

Run add_job_requeue(App& app) {
  auto selection = add_job_selection(app, {"7", "--user ada --name train"});
  return [selection] {
    SelectedJobs selected(*selection);
    return report_change(selected, jobs::requeue_jobs(selected.session.client(), selected.filter), "requeued",
                         "a running job that is neither interactive nor --no-requeue");
  };
}

Run add_job_signal(App& app) {
  auto name = std::make_shared<std::string>();
  add_value(app, *name, {"--signal,-s", "SIGNAL", "name or number of the signal"})->required();
  auto selection = add_job_selection(app, {"7 --signal USR1", "--name train --signal HUP"});
  return [name, selection] {
    int signal = parse_signal(*name);
    SelectedJobs selected(*selection);
    return report_change(selected, jobs::signal_jobs(selected.session.client(), selected.filter, signal),
                         "signaled", "a running job");
  };
}

}  // namespace troupe::tools
