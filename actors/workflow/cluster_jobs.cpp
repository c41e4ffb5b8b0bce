#include "actors/workflow/cluster_jobs.h"

#include <fmt/core.h>

#include <sstream>

#include "actors/jobs/job_file.h"
#include "actors/jobs/script.h"
#include "core/os/files.h"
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

}  // namespace

JobSpec job_of_step(const Workflow& workflow, const Step& step) {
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
  return jobs::make_job_spec(request);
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
  if (job.state == JobState::succeeded) return JobView{job.id, StepState::succeeded};
  if (job.has_finished()) {
    std::filesystem::path log = workflow_.log_of({name.substr(0, name.rfind('-'))});
    return JobView{job.id, StepState::failed, describe_failed_job(job, log), false,
                   job.state == JobState::stopped};
  }
  return JobView{job.id, StepState::running,
                 job.state == JobState::waiting ? text::one_line(job.reason, 2000) : "",
                 job.wait_reason == WaitReason::infeasible};
}

JobView ClusterJobs::submit(const Step& step, const std::string& name) {
  JobSpec spec = job_of_step(workflow_, step);
  spec.name = name;
  try {
    spec.command = jobs::resolve_script({.command = spec.command}, spec.workdir).words;
  } catch (const InvalidArgument& failure) {
    return {0, StepState::failed, failure.error().message};
  }
  try {
    ids_[name] = jobs::submit_once(*session_, spec);
    return {ids_[name]};
  } catch (const HeadFailed& failure) {
    if (failure.is_unreachable()) throw;
    return {0, StepState::failed, fmt::format("the head rejected its job: {}", failure.what())};
  }
}

}  // namespace troupe::workflow
