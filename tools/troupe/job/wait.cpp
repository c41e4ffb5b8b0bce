// troupe job wait
#include "tools/troupe/job/wait.h"

#include <fmt/core.h>

#include <set>
#include <unordered_map>

#include "actors/jobs/queries.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

constexpr std::size_t kMaxReportedJobs = 20;

struct WaitOptions {
  std::optional<std::string> head;
  std::vector<std::string> jobs;
};

// Sorts the jobs by the first position in `ids` of the job or its array.
void sort_as_listed(std::vector<jobs::BatchJob>& jobs, const jobs::JobIds& ids) {
  std::unordered_map<std::uint64_t, std::size_t> positions;
  for (std::size_t i = 0; i < ids.size(); ++i) positions.try_emplace(ids[i], i);
  auto position_of = [&](std::uint64_t id) {
    auto found = positions.find(id);
    return found == positions.end() ? ids.size() : found->second;
  };
  auto key = [&](const jobs::BatchJob& job) {
    return std::min(position_of(job.id), position_of(job.submission));
  };
  if (!std::ranges::is_sorted(jobs, {}, key)) std::ranges::stable_sort(jobs, {}, key);
}

std::vector<jobs::BatchJob> fetch_as_listed(jobs::JobSession& session, const jobs::JobIds& ids) {
  auto jobs = session.retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, {.ids = ids}); });
  sort_as_listed(jobs, ids);
  return jobs;
}

int fetch_and_report(jobs::JobSession& session, std::uint64_t id) {
  return report_job_end(session.retry([&](HeadClient& client) { return jobs::get_batch_job(client, id); }));
}

int wait_for_each(jobs::JobSession& session, const std::vector<jobs::BatchJob>& jobs) {
  int first_status = kOk;
  for (const jobs::BatchJob& job : jobs) {
    jobs::wait_until_finished(session, {job.id});
    int status = fetch_and_report(session, job.id);
    if (first_status == kOk) first_status = status;
  }
  return first_status;
}

// The IDs of an array's jobs follow its own without gaps.
std::uint64_t count_forgotten(const std::vector<jobs::BatchJob>& jobs, const jobs::JobIds& ids) {
  std::unordered_map<std::uint64_t, std::set<std::uint64_t>> arrays;
  for (const jobs::BatchJob& job : jobs) {
    if (job.is_in_array()) arrays[job.submission].insert(job.id);
  }
  std::uint64_t count = 0;
  for (const auto& [array, members] : arrays) {
    if (std::ranges::count(ids, array) > 0) count += *members.rbegin() - array - members.size();
  }
  return count;
}

int report_summary(jobs::JobSession& session, const std::vector<jobs::BatchJob>& jobs, Expected expected) {
  int first_status = kOk;
  std::size_t failures = 0;
  for (const jobs::BatchJob& job : jobs) {
    if (first_status == kOk) first_status = exit_status_of(job);
    if (job.state == JobState::succeeded || expected == Expected::stop) continue;
    if (++failures <= kMaxReportedJobs) fetch_and_report(session, job.id);
  }
  if (failures > kMaxReportedJobs)
    fmt::print(stderr, "… {} more did not succeed; see `troupe job list --state failed --state stopped`\n",
               failures - kMaxReportedJobs);
  fmt::print(stderr, "{}: {}\n", count_of(jobs.size(), "job", "jobs"), summarize_states(jobs));
  return first_status;
}

}  // namespace

int wait_for_jobs(jobs::JobSession& session, const jobs::JobIds& ids, Expected expected) {
  std::vector<jobs::BatchJob> jobs = fetch_as_listed(session, ids);
  auto is_listed = [&](const jobs::BatchJob& job) { return std::ranges::find(ids, job.id) != ids.end(); };
  if (jobs.size() <= kMaxReportedJobs && std::ranges::all_of(jobs, is_listed))
    return wait_for_each(session, jobs);
  if (!std::ranges::all_of(jobs, &jobs::BatchJob::has_finished)) {
    jobs::wait_until_finished(session, ids);
    jobs = fetch_as_listed(session, ids);
  }
  int status = report_summary(session, jobs, expected);
  if (std::uint64_t forgotten = count_forgotten(jobs, ids); forgotten > 0)
    fmt::print(stderr,
               "warning: this omits at least {} that the head has forgotten; see `troupe head --keep-jobs`\n",
               count_of(forgotten, "finished job", "finished jobs"));
  return status;
}

Run add_job_wait(App& app) {
  auto options = std::make_shared<WaitOptions>();
  app.add_option("JOB", options->jobs, "job or array numbers")->required();
  add_head_option(app, options->head);
  set_help(app, {.notes = {"For an array or more than 20 jobs, only failures and a summary are printed."},
                 .examples = {"troupe job wait 7", "troupe job wait 7 8 9"}});
  return [options] {
    std::vector<jobs::JobName> names = jobs::parse_job_names(options->jobs);
    jobs::JobSession session(options->head);
    return wait_for_jobs(
        session, session.retry([&](HeadClient& client) { return jobs::resolve_jobs(client, names); }));
  };
}

}  // namespace troupe::tools
