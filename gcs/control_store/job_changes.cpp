// Changes jobs on request: stops, holds, releases, requeues and updates them.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"
#include "gcs/jobs/admission.h"

namespace troupe::gcs {
namespace {

Error refuse_change(std::string message) { return {ErrorKind::invalid_argument, std::move(message)}; }

}  // namespace

void ControlStore::on(ChangeJobs& e, Actions& out) {
  using Change = ChangeJobs::Change;
  auto programs = e.with_programs ? select_programs(e.filter, now_) : std::vector<ProgramView>();
  auto selected = programs ? select_batch_jobs(e.filter) : programs.error();
  if (!selected) return reply(e.request, selected.error(), 0, out);
  JobsChanged changed;
  for (const BatchJob* job : *selected)
    if (!job->is_finished()) changed.jobs.push_back(job->id);
  if (e.change == Change::update) {
    Result<void> updated = update_jobs(changed.jobs, e.update, out);
    return reply(e.request, updated ? Answer(std::move(changed)) : updated.error(), turn_, out);
  }
  // Later jobs go first, so that a job is stopped rather than failed by the end of its dependency.
  if (e.change != Change::release) std::reverse(changed.jobs.begin(), changed.jobs.end());
  std::erase_if(changed.jobs, [&](JobId id) {
    if (e.change == Change::requeue) return !batch_.requeue(id, e.user, now_);
    if (e.change != Change::stop) return !batch_.set_held(id, e.change == Change::hold, now_);
    stop_unknown_tasks(id, out);
    return !batch_.stop(id, e.user, now_, e.max_grace);
  });
  std::sort(changed.jobs.begin(), changed.jobs.end());
  for (const ProgramView& program : *programs) {
    kill_program(program.job.id, "it was stopped" + (e.user.empty() ? "" : " by " + e.user), EndCause::killed,
                 out);
    changed.programs.push_back(program.job.id);
  }
  reply(e.request, std::move(changed), turn_, out);
}

Result<std::vector<const BatchJob*>> ControlStore::select_batch_jobs(const JobFilter& filter) const {
  for (JobId id : filter.ids)
    if (!batch_.knows(id)) return unknown_batch_job(id);
  return batch_.select(filter);
}

// `jobs` are the selected unfinished jobs of one submission.
Result<JobSpec> ControlStore::updated_spec(const std::vector<const BatchJob*>& jobs,
                                           const SpecUpdate& update) const {
  JobId submission = jobs.front()->submission;
  if (jobs.size() < batch_.count_unfinished(submission))
    return refuse_change(
        fmt::format("the jobs of an array share their settings, so select all of array {} "
                    "instead of job {}",
                    submission.value, jobs.front()->id.value));
  const JobSpec& before = batch_.spec(*jobs.front());
  JobSpec spec = before;
  spec.time_limit = update.time_limit.value_or(spec.time_limit);
  spec.priority = update.priority.value_or(spec.priority);
  spec.queue = update.queue.value_or(spec.queue);
  if (!update.time_limit && !update.queue)
    return spec;  // The job keeps the bounds under which it was admitted.
  if (auto accepted = admit_job(spec, {}); !accepted)
    return Error(accepted.error().kind,
                 fmt::format("job {}: {}", submission.value, accepted.error().message));
  for (const BatchJob* job : jobs) {
    if (!job->is_running()) continue;
    if (spec.queue != before.queue)
      return refuse_change(fmt::format("only a waiting job can change its queue, and job {} is {}",
                                       job->id.value, name_of(job->state)));
    spec.resources = before.resources;
    // It has overtaken other jobs on the strength of its old limit, so it gives way to them after that.
    if (!job->backfilled || spec.time_limit == before.time_limit) continue;
    if (job->overran)
      return refuse_change(
          fmt::format("the time limit of job {} cannot change, because it was backfilled after it had "
                      "exceeded its estimate",
                      job->id.value));
    spec.estimate = before.duration();
  }
  return spec;
}

// Jobs that have yet to start obey new bounds. An array shares its settings with its running jobs.
void ControlStore::bound_waiting_jobs(Actions& out) {
  auto waiting = batch_.select({.states = {JobState::waiting}});
  std::set<JobId> changed;
  for (const BatchJob* job : *waiting) {
    JobSpec spec = batch_.spec(*job);
    QueueBounds bounds = bounds_of(spec.queue);
    Time limit = spec.time_limit;
    if (bounds.max_time_limit > 0 && (limit == 0 || limit > bounds.max_time_limit))
      limit = bounds.max_time_limit;
    if (limit != spec.time_limit || spec.grace != bounds.bounded_grace(spec.grace)) {
      spec.time_limit = limit;
      spec.grace = bounds.bounded_grace(spec.grace);
      batch_.update(job->submission, std::move(spec));
      changed.insert(job->submission);
    }
    if (changed.contains(job->submission)) refresh_job_gang(*job, out);
  }
}

// Either all jobs change, or none.
Result<void> ControlStore::update_jobs(const std::vector<JobId>& ids, const SpecUpdate& update,
                                       Actions& out) {
  std::map<JobId, std::vector<const BatchJob*>> submissions;
  for (JobId id : ids) submissions[batch_.job(id)->submission].push_back(batch_.job(id));
  std::map<JobId, JobSpec> specs;
  for (const auto& [submission, jobs] : submissions) {
    auto spec = updated_spec(jobs, update);
    if (!spec) return spec.error();
    specs[submission] = std::move(*spec);
  }
  for (auto& [submission, spec] : specs) batch_.update(submission, std::move(spec));
  for (JobId id : ids) refresh_job_gang(*batch_.job(id), out);
  return {};
}

}  // namespace troupe::gcs
