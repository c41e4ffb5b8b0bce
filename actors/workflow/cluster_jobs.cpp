#include "actors/workflow/cluster_jobs.h"

#include <fmt/core.h>

#include <sstream>

#include "actors/jobs/job_file.h"
#include "actors/jobs/script.h"
#include "actors/workflow/attempt.h"
#include "core/os/files.h"
#include "core/os/process_tree.h"
#include "core/text/strings.h"
#include "runtime/supervisor/failure_excerpt.h"

namespace troupe::workflow {
namespace {

std::string end_of_log(const std::filesystem::path& log) {
  constexpr std::uintmax_t kInspectedBytes = 64 << 10;
  std::error_code missing;
  std::uintmax_t size = std::filesystem::file_size(log, missing);
  auto tail = read_file_part(log, missing ? 0 : size - std::min(size, kInspectedBytes), kInspectedBytes);
  return tail ? node_tasks::failure_excerpt(*tail) : "";
}

std::string describe_failed_job(const jobs::BatchJob& job, const std::filesystem::path& log) {
  std::string message = fmt::format(
      "job {} {}", job.id,
      job.state == JobState::stopped ? "was stopped" : "failed: " + text::one_line(job.reason, 2000));
  std::istringstream lines(job.state == JobState::stopped ? "" : end_of_log(log));
  for (std::string line; std::getline(lines, line);) message += "\n  | " + text::one_line(line, 1000);
  return message;
}

JobView view_of_active(const jobs::BatchJob& job) {
  return {job.id, StepState::running, job.state == JobState::waiting ? text::one_line(job.reason, 2000) : "",
          job.wait_reason == WaitReason::infeasible};
}

// The task has failed by itself, and not through a signal, before it could record its start.
std::string find_blind_node(const jobs::BatchJob& job, const std::string& attempt_file) {
  if (job.state != JobState::failed || job.history.empty()) return "";
  const JobAttempt& attempt = job.history.back();
  auto rank =
      static_cast<std::size_t>(std::ranges::find(attempt.nodes, attempt.failed_node) - attempt.nodes.begin());
  bool is_blind = attempt.cause == AttemptCause::exited && attempt.status <= kCannotRunStatus &&
                  rank < attempt.nodes.size() && lacks_task(attempt_file, attempt.number, rank);
  return is_blind ? attempt.failed_node : "";
}

}  // namespace

jobs::JobRequest job_of_step(const Workflow& workflow, const Step& step) {
  jobs::JobRequest request =
      jobs::read_job_keys(settings::Section(step.job, workflow.file, "the step " + step.name), workflow.file);
  if (step.job.find("command")->items.empty()) {
    if (request.command.front() == "bash")
      request.command.insert(request.command.begin() + 1, {"-o", "pipefail"});
    request.command.insert(request.command.begin() + 1, "-e");
  }
  request.environment.push_back("TROUPE_WORKFLOW=" + workflow.file.string());
  request.environment.push_back("TROUPE_WORKFLOW_STEP=" + step.name);
  request.output = jobs::escape_percent(workflow.log_of(step));
  return request;
}

std::optional<JobView> ClusterJobs::find(const std::string& name) {
  if (session_ == nullptr) return std::nullopt;
  jobs::JobFilter filter{.name = name};
  if (ids_.contains(name)) filter.ids = {ids_[name]};
  std::vector<jobs::BatchJob> jobs =
      session_->retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, filter, true); });
  if (jobs.empty()) return std::nullopt;
  const jobs::BatchJob& job = jobs.front();
  ids_[name] = job.id;
  if (job.state == JobState::succeeded)
    return JobView{.id = job.id,
                   .state = StepState::succeeded,
                   .duration_ms = job.history.empty()
                                      ? job.run_ms
                                      : job.history.back().ended - job.history.back().started};
  if (job.has_finished()) {
    std::filesystem::path log = workflow_.log_of({name.substr(0, name.rfind('-'))});
    return JobView{.id = job.id,
                   .state = StepState::failed,
                   .message = describe_failed_job(job, log),
                   .was_stopped = job.state == JobState::stopped,
                   .blind_node = find_blind_node(job, attempt_file(workflow_, name))};
  }
  return view_of_active(job);
}

std::map<std::string, JobView> ClusterJobs::list_active() {
  jobs::JobFilter filter{.states = {JobState::waiting, JobState::running}};
  std::map<std::string, JobView> active;
  for (const jobs::BatchJob& job :
       session_->retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, filter); })) {
    if (job.wait_reason != WaitReason::infeasible) active[job.spec->name] = view_of_active(job);
  }
  return active;
}

std::uint64_t ClusterJobs::find_id(const std::string& name) {
  constexpr std::uint32_t kListedJobs = 4000;
  constexpr std::size_t kMaxSingleLookups = 20;
  if (session_ != nullptr && !knows_all_ids_ && ++lookups_ > kMaxSingleLookups) {
    jobs::JobPage page = session_->retry([](HeadClient& client) {
      return jobs::list_job_page(client, {}, {.limit = kListedJobs, .newest_first = true});
    });
    for (const jobs::BatchJob& job : page.jobs) ids_[job.spec->name] = job.id;
    knows_all_ids_ = page.jobs.size() == page.total;
  }
  if (!ids_.contains(name) && !knows_all_ids_.value_or(false)) find(name);
  return ids_.contains(name) ? ids_[name] : 0;
}

JobView ClusterJobs::submit(const Step& step, const Values& variables, const std::string& name) {
  JobSpec spec;
  try {
    jobs::JobRequest request = job_of_step(workflow_, step);
    for (const auto& [variable, value] : variables) {
      if (!find_variable(request.environment, variable))
        replace_variable(request.environment, variable, value);
    }
    spec = jobs::make_job_spec(request);
    spec.command = jobs::resolve_script({.command = spec.command}, spec.workdir).words;
  } catch (const Failure& failure) {
    return {0, StepState::failed, failure.error().message};
  }
  spec.name = name;
  spec.excluded_nodes = excluded_nodes_;
  spec.command.insert(spec.command.begin(), {program_, std::string(kAttemptArgument),
                                             workflow_.shortened(attempt_file(workflow_, name))});
  try {
    ids_[name] = jobs::submit_once(*session_, spec);
    return {ids_[name]};
  } catch (const HeadFailed& failure) {
    if (failure.is_unreachable()) throw;
    return {0, StepState::failed, fmt::format("the head rejected its job: {}", failure.what())};
  }
}

}  // namespace troupe::workflow
