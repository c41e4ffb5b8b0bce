// troupe job stop, hold and release
#include <fmt/core.h>

#include <memory>

#include "actors/jobs/queries.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/job/commands.h"
#include "tools/troupe/job/selection.h"
#include "tools/troupe/job/wait.h"

namespace troupe::tools {
namespace {

int run_stop(jobs::JobSession& session, const jobs::JobFilter& filter, bool is_by_number, bool forces) {
  auto max_grace = forces ? std::optional(std::chrono::milliseconds(0)) : std::nullopt;
  jobs::StoppedWork work =
      session.retry([&](HeadClient& client) { return jobs::stop_work(client, filter, max_grace); });
  for (std::uint64_t program : work.programs)
    fmt::print(stderr, "job {} stopped, with its actors\n", program);
  jobs::JobIds& stopped = work.jobs;
  if (is_by_number) {
    stopped = filter.ids;
    std::erase_if(stopped, [&](std::uint64_t id) { return std::ranges::binary_search(work.programs, id); });
  } else {
    // An earlier request may have begun to stop other matches.
    jobs::JobFilter stopping = filter;
    stopping.states = {JobState::stopping};
    if (!filter.ids.empty() && !work.programs.empty()) stopping.ids = stopped;
    for (const jobs::BatchJob& job :
         session.retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, stopping); }))
      stopped.push_back(job.id);
    std::ranges::sort(stopped);
    stopped.erase(std::unique(stopped.begin(), stopped.end()), stopped.end());
  }
  if (!stopped.empty()) wait_for_jobs(session, stopped, Expected::stop);
  if (stopped.empty() && work.programs.empty()) std::fputs("no unfinished jobs match\n", stderr);
  return kOk;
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

}  // namespace

Run add_job_stop(App& app) {
  auto forces = std::make_shared<bool>(false);
  auto selection = add_job_selection(app, {"7 8 9", "--user ada --name train", "7 --force"});
  app.add_flag("--force", *forces, "kill the processes at once, even if their grace period has begun");
  return [selection, forces] {
    SelectedJobs selected(*selection);
    return run_stop(selected.session, selected.filter, selected.is_by_number, *forces);
  };
}

Run add_job_hold(App& app) {
  return [selection = add_job_selection(app, {"7 8 9", "--user ada --name train"})] {
    SelectedJobs selected(*selection);
    return run_hold(selected.session, selected.filter, selected.is_by_number);
  };
}

Run add_job_release(App& app) {
  return [selection = add_job_selection(app, {"7 8 9", "--user ada --name train"})] {
    SelectedJobs selected(*selection);
    print_changed(jobs::release_jobs(selected.session.client(), selected.filter), "released");
    return kOk;
  };
}

}  // namespace troupe::tools
