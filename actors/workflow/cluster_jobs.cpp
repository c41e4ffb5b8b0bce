#include "actors/workflow/cluster_jobs.h"

#include <fmt/core.h>

#include <fstream>
#include <sstream>

#include "tools/troupe/cli/table.h"
#include "actors/jobs/job_file.h"
#include "tools/troupe/client/job_views.h"
#include "actors/jobs/script.h"
#include "runtime/supervisor/failure_excerpt.h"

namespace troupe::tools {
namespace {

std::string end_of_log(const std::filesystem::path& log) {
  constexpr std::streamoff kInspectedBytes = 64 << 10;
  std::ifstream in(log, std::ios::binary | std::ios::ate);
  in.seekg(std::max<std::streamoff>(in.tellg() - kInspectedBytes, 0));
  return node_tasks::failure_excerpt(std::string(std::istreambuf_iterator<char>(in), {}));
}

std::string describe_failed_job(const BatchJob& job, const std::filesystem::path& log) {
  std::string message =
      fmt::format("job {} {}", job.id,
                  job.state == JobState::STOPPED ? "was stopped" : "failed: " + one_line(job.reason, 2000));
  std::istringstream lines(job.state == JobState::STOPPED ? "" : end_of_log(log));
  for (std::string line; std::getline(lines, line);) message += "\n  | " + one_line(line, 1000);
  return message;
}

}  // namespace

JobSpec job_of_step(const workflow::Workflow& workflow, const workflow::Step& step) {
  JobPlan plan =
      read_job_keys(settings::Section(step.job, workflow.file, "the step " + step.name), workflow.file);
  if (step.job.find("command")->items.empty()) {
    if (plan.command.front() == "bash") plan.command.insert(plan.command.begin() + 1, {"-o", "pipefail"});
    plan.command.insert(plan.command.begin() + 1, "-e");
  }
  plan.environment.push_back("TROUPE_WORKFLOW=" + workflow.file.string());
  plan.environment.push_back("TROUPE_WORKFLOW_STEP=" + step.name);
  plan.output = escape_percent(workflow.log_of(step));
  return make_job_spec(plan);
}

std::uint64_t submit_once(JobSession& session, const JobSpec& spec) {
  return session.retry([&](HeadClient& client) {
    std::vector<BatchJob> existing = list_batch_jobs(client, {.name = spec.name});
    if (!existing.empty()) return existing.front().id;
    check_head_supports(client, spec);
    auto request = jobs_admin(client).submitJobRequest();
    write_job_spec(request.initSpec(), spec);
    return call_jobs_admin(client, request).getId();
  });
}

std::optional<workflow::JobView> ClusterJobs::find(const std::string& name) {
  if (session_ == nullptr) return std::nullopt;
  JobFilter filter{.name = name};
  if (ids_.contains(name)) filter.ids = {ids_[name]};
  std::vector<BatchJob> jobs =
      session_->retry([&](HeadClient& client) { return list_batch_jobs(client, filter, true); });
  if (jobs.empty()) return std::nullopt;
  const BatchJob& job = jobs.front();
  ids_[name] = job.id;
  if (job.state == JobState::SUCCEEDED) return workflow::JobView{job.id, workflow::StepState::succeeded};
  if (job.has_finished()) {
    std::filesystem::path log = workflow_.log_of({name.substr(0, name.rfind('-'))});
    return workflow::JobView{job.id, workflow::StepState::failed, describe_failed_job(job, log)};
  }
  return workflow::JobView{job.id, workflow::StepState::running,
                           job.state == JobState::WAITING ? one_line(job.reason, 2000) : ""};
}

workflow::JobView ClusterJobs::submit(const workflow::Step& step, const std::string& name) {
  JobSpec spec = job_of_step(workflow_, step);
  spec.name = name;
  try {
    spec.command = resolve_script({.command = spec.command}, spec.workdir).words;
  } catch (const Failed& failure) {
    return {0, workflow::StepState::failed, failure.what()};
  }
  try {
    ids_[name] = submit_once(*session_, spec);
    return {ids_[name]};
  } catch (const HeadFailed& failure) {
    if (failure.is_unreachable()) throw;
    return {0, workflow::StepState::failed, fmt::format("the head rejected its job: {}", failure.what())};
  }
}

}  // namespace troupe::tools
