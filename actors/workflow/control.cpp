#include "actors/workflow/control.h"

#include <fmt/core.h>

#include <cstdlib>
#include <thread>
#include <utility>

#include "actors/workflow/attempt.h"
#include "actors/workflow/cluster_jobs.h"
#include "actors/workflow/dependencies.h"
#include "actors/workflow/request.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

// This file exists if the jobs in the journal were submitted to a temporary cluster.
std::filesystem::path temporary_mark(const Workflow& workflow) {
  return workflow.state_directory() / "temporary";
}

std::filesystem::path last_request_file(const Workflow& workflow) {
  return workflow.state_directory() / "request";
}

std::vector<std::string> running_jobs_in(const History& history) {
  std::vector<std::string> names;
  for (const auto& entry : history.steps) {
    if (entry.second.state == StepState::running) names.push_back(entry.second.job_name);
  }
  return names;
}

bool has_cluster(const HeadAddress& head) {
  if (head || !environment_value("TROUPE_HEAD").empty()) return true;
  auto found = find_cluster();
  if (!found && has_user_token()) throw_failure(found.error());
  return bool(found);
}

void check_that_no_job_is_elsewhere(const Workflow& workflow, const History& history) {
  if (running_jobs_in(history).empty() || std::filesystem::exists(temporary_mark(workflow))) return;
  throw_failure(ErrorKind::unavailable,
                "no cluster is running here, but steps of this workflow were running on one; start its head, "
                "or name it with --head. If that cluster is gone, put `troupe run` before this command");
}

// The controller of a job that has just been stopped takes a moment to exit.
bool runs_elsewhere(const Workflow& workflow) {
  constexpr int kChecks = 20;
  for (int check = 0; check < kChecks; ++check) {
    if (!has_controller(workflow)) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return true;
}

// No controller has recorded the outputs of a job that has succeeded during a stop. The next run notices an
// edit of them only if that is later than the job's latest possible end.
void wait_until_edits_show(const Workflow& workflow, const std::string& job_name, const JobView& job) {
  constexpr std::chrono::nanoseconds kMaxWait = std::chrono::seconds(5);  // The clocks may differ.
  std::int64_t ended = latest_end_of(attempt_file(workflow, job_name), job.duration_ms);
  std::chrono::nanoseconds until(ended + resolution_of(ended));
  std::this_thread::sleep_for(
      std::min(until - std::chrono::system_clock::now().time_since_epoch(), kMaxWait));
}

// Represents a cluster that this process cannot query, and whose controller keeps the journal current.
class RecordedJobs : public ClusterJobs {
 public:
  explicit RecordedJobs(const Workflow& workflow) : ClusterJobs(nullptr, workflow) {}
  std::optional<JobView> find(const std::string& /*name*/) override { return JobView(); }
};

std::vector<StepReport> with_logs(const Workflow& workflow, std::vector<StepReport> reports) {
  for (StepReport& report : reports) {
    if (std::filesystem::path log = workflow.log_of({report.name}); std::filesystem::exists(log))
      report.log = log;
  }
  return reports;
}

void follow_rename(Workflow& workflow) {
  if (workflow.former_name.empty()) return;
  std::filesystem::path former = workflow.state_directory();
  fmt::print(stderr, "the workflow continues with the state of {}, which no longer exists\n",
             std::exchange(workflow.former_name, ""));
  std::filesystem::rename(former, workflow.state_directory());
}

std::vector<StepReport> follow_workflow(jobs::JobSession& session, const WorkflowFile& file,
                                        Controller controller, const jobs::WriteOutput& write) {
  for (std::uint64_t job = controller.job; job != 0; job = find_successor(session, controller)) {
    controller.job = job;
    jobs::stream_job_log(session, job, {.follows = true}, write);
  }
  std::optional<std::vector<StepReport>> reports = read_history(file.workflow).reports_of(controller.run);
  if (!reports)
    throw_failure(
        ErrorKind::cancelled,
        fmt::format("the workflow has not finished; see `troupe job status {}`, and continue with `{}`",
                    controller.job, text::quoted_command({"troupe", "workflow", "resume", file.path})));
  return with_logs(file.workflow, std::move(*reports));
}

// Returns the forced steps that have not succeeded since the last request. A step's job creates its log.
std::vector<std::string> still_forced(const Workflow& workflow, const settings::YamlNode& steps,
                                      std::vector<std::string> forced) {
  if (std::ranges::count(forced, kAllSteps) > 0) {
    forced.clear();
    for (const auto& [name, step] : steps.pairs) forced.push_back(name.text);
  }
  History history = read_history(workflow);
  auto requested = std::filesystem::last_write_time(last_request_file(workflow));
  std::erase_if(forced, [&](const std::string& wanted) {
    const settings::YamlNode* step = steps.find(group_of(wanted));
    if (step == nullptr || step->find("gate") != nullptr) return true;
    bool has_run = false;
    for (const auto& [name, record] : history.steps) {
      if (name != wanted && group_of(name) != wanted) continue;
      std::error_code missing;
      if (!record.is_result() ||
          std::filesystem::last_write_time(workflow.log_of({name}), missing) < requested)
        return false;
      has_run = true;
    }
    return has_run;
  });
  return forced;
}

}  // namespace

WorkflowFile read_workflow_file(const std::string& path, const Request& request) {
  WorkflowFile file{path, load_workflow(read_definition(path), path, request)};
  for (const Step& step : file.workflow.steps) {
    if (step.is_job()) job_of_step(file.workflow, step);
  }
  find_renamed_state(file.workflow);
  return file;
}

Request with_last_request(const std::string& path, Request given) {
  const Workflow workflow{std::filesystem::absolute(path).lexically_normal()};
  Request last = read_request(last_request_file(workflow));
  if (last.parameters.empty() && last.targets.empty() && last.force.empty()) return given;
  settings::YamlNode tree = settings::parse_yaml(text::to_utf8(read_definition(path), path), path);
  for (const auto& [name, value] : last.parameters) {
    if (tree.at("parameters").find(name) != nullptr) given.parameters.emplace(name, value);
  }
  std::erase_if(last.targets,
                [&](const std::string& name) { return tree.at("steps").find(group_of(name)) == nullptr; });
  if (given.targets.empty()) given.targets = last.targets;
  if (given.force.empty() && given.adopt.empty())
    given.force = still_forced(workflow, tree.at("steps"), last.force);
  return given;
}

bool needs_temporary_cluster(const WorkflowFile& file, const HeadAddress& head, bool detaches) {
  for (const Step& step : file.workflow.steps) {
    if (step.is_job()) jobs::make_job_spec(job_of_step(file.workflow, step));
  }
  std::error_code ignored;
  if (const char* own = std::getenv("TROUPE_WORKFLOW");
      own != nullptr && std::filesystem::equivalent(own, file.path, ignored))
    throw_failure(
        ErrorKind::cycle,
        fmt::format("a step of {} cannot run its own workflow, which would wait for that step", file.path));
  if (has_cluster(head)) return false;
  check_that_no_job_is_elsewhere(file.workflow, read_history(file.workflow));
  if (detaches)
    throw_failure(
        ErrorKind::not_found,
        "a detached workflow requires a running cluster; start one with `troupe head` and `troupe node`");
  std::fputs("no cluster is running, so the workflow gets a temporary one, which ends with this command\n",
             stderr);
  return true;
}

Controller start_workflow(jobs::JobSession& session, WorkflowFile& file, const std::string& program,
                          bool detaches) {
  bool is_temporary = is_temporary_cluster(session);
  if (detaches && is_temporary)
    std::fputs(
        "warning: the workflow runs on this program's own cluster, and is interrupted when that ends\n",
        stderr);
  for (const Controller& controller : find_controllers(session, file.workflow)) {
    if (controller.awaits_retry) {
      jobs::stop_and_wait(session, {controller.job});
      continue;
    }
    Workflow running{.file = file.workflow.file,
                     .text = file.workflow.text,
                     .request = request_of(file.workflow, controller)};
    const Request& request = file.workflow.request;
    bool is_same_text = controller.definition == definition_digest(running);
    if (request.force.empty() && request.adopt.empty()) running.request.force = running.request.adopt = {};
    if (!is_same_text || format_request(running.request) != format_request(request))
      throw_failure(
          ErrorKind::already_exists,
          fmt::format("job {} is running {} {}; wait for it, or run `troupe workflow stop` first",
                      controller.job, is_same_text ? "other parameters or steps of" : "an earlier version of",
                      file.path));
    fmt::print(stderr, "the workflow is already running under job {}\n", controller.job);
    return controller;
  }
  if (runs_elsewhere(file.workflow)) throw_failure(ErrorKind::already_exists, kRunsElsewhere);
  follow_rename(file.workflow);
  write_definition(last_request_file(file.workflow), format_request(file.workflow.request));
  if (is_temporary) {
    checked(replace_file(temporary_mark(file.workflow), "", {.mode = kSharedFileMode}));
  } else {
    std::filesystem::remove(temporary_mark(file.workflow));
  }
  Controller controller = submit_controller(session, file.workflow, program);
  fmt::print(stderr, "the workflow runs under job {}\n", controller.job);
  return controller;
}

// A run that had already started may have had other variables, or have seen the files before an edit.
std::vector<StepReport> run_to_end(jobs::JobSession& session, WorkflowFile file, const std::string& program,
                                   const jobs::WriteOutput& write) {
  Controller controller = start_workflow(session, file, program, false);
  std::vector<StepReport> steps = follow_workflow(session, file, controller, write);
  if (controller.is_new || std::ranges::count(steps, StepState::failed, &StepReport::state) > 0) return steps;
  file.workflow.request.force = file.workflow.request.adopt = {};
  ClusterJobs jobs(&session, file.workflow);
  std::vector<StepReport> now = inspect(file.workflow, read_history(file.workflow), jobs).steps;
  if (std::ranges::count(now, StepState::pending, &StepReport::state) == 0) return steps;
  return follow_workflow(session, file, start_workflow(session, file, program, false), write);
}

WorkflowStatus inspect_workflow(const WorkflowFile& file, const HeadAddress& head) {
  using Running = WorkflowStatus::Running;
  const Workflow& workflow = file.workflow;
  History history = read_history(workflow);
  std::optional<jobs::JobSession> session;
  if (has_cluster(head)) session.emplace(head);
  Running running = Running::here;
  if (!session || find_controllers(*session, workflow).empty())
    running = has_controller(workflow) ? Running::elsewhere : Running::no;
  if (!session && running == Running::no) check_that_no_job_is_elsewhere(workflow, history);
  ClusterJobs here(session ? &*session : nullptr, workflow);
  RecordedJobs recorded(workflow);
  Inspection found = inspect(workflow, std::move(history), running == Running::elsewhere ? recorded : here);
  return {running, with_logs(workflow, std::move(found.steps)), std::move(found.warnings)};
}

std::optional<std::size_t> stop_workflow(const std::string& path, const HeadAddress& head) {
  if (!std::filesystem::exists(path)) throw_failure(ErrorKind::not_found, path + " does not exist");
  Workflow workflow{std::filesystem::absolute(path).lexically_normal()};
  Error elsewhere(ErrorKind::unavailable, fmt::format("{}; stop it there", kRunsElsewhere));
  if (!has_cluster(head)) {
    if (has_controller(workflow)) throw_failure(elsewhere);
    check_that_no_job_is_elsewhere(workflow, read_history(workflow));
    return std::nullopt;
  }
  jobs::JobSession session(head);
  jobs::JobIds controllers;
  for (const Controller& controller : find_controllers(session, workflow))
    controllers.push_back(controller.job);
  if (controllers.empty() && runs_elsewhere(workflow)) throw_failure(elsewhere);
  jobs::stop_and_wait(session, controllers);
  ClusterJobs cluster(&session, workflow);
  jobs::JobIds steps;
  std::vector<std::string> names = running_jobs_in(read_history(workflow));
  for (const std::string& name : names) {
    if (auto job = cluster.find(name); job && job->state == StepState::running) steps.push_back(job->id);
  }
  jobs::stop_and_wait(session, steps);
  for (const std::string& name : names) {
    if (auto job = cluster.find(name); job && job->state == StepState::succeeded)
      wait_until_edits_show(workflow, name, *job);
  }
  return controllers.empty() && steps.empty() ? std::nullopt : std::optional(steps.size());
}

}  // namespace troupe::workflow
