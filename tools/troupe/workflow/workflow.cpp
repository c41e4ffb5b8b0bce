// troupe workflow run, resume, status, stop
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <thread>

#include "actors/workflow/report.h"
#include "actors/workflow/step_files.h"
#include "core/config/find_cluster.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/own_program.h"
#include "tools/troupe/cli/table.h"
#include "tools/troupe/job/logs.h"
#include "tools/troupe/client/job_views.h"
#include "actors/workflow/cluster_jobs.h"
#include "actors/workflow/controller.h"
#include "troupe/detail/troupe_command.h"

namespace troupe::tools {
namespace {

using detail::kTemporaryClusterVariable;
using workflow::StepState;

struct WorkflowOptions {
  std::string file, report;
  std::optional<std::string> head;
  bool detaches = false, json = false;
};

struct WorkflowFile {
  std::string text;
  workflow::Workflow workflow;
};

WorkflowFile read_workflow_file(const std::string& file) {
  std::string text = workflow::read_definition(file);
  WorkflowFile out{text, workflow::parse_workflow(text, file)};
  for (const workflow::Step& step : out.workflow.steps) {
    if (!step.gate) job_of_step(out.workflow, step);
  }
  return out;
}

std::vector<std::string> running_jobs_in(const workflow::History& history) {
  std::vector<std::string> names;
  for (const auto& entry : history.steps) {
    if (entry.second.state == StepState::running) names.push_back(entry.second.job_name);
  }
  return names;
}

constexpr const char* kRunsElsewhere =
    "the workflow is running on another cluster, such as the temporary one of another terminal";

bool has_cluster(const WorkflowOptions& options) {
  const char* named = std::getenv("TROUPE_HEAD");
  if (options.head || (named != nullptr && *named != 0)) return true;
  auto found = find_cluster();
  if (!found && has_user_token()) throw Failed(found.error());
  return bool(found);
}

void check_that_no_job_is_elsewhere(const workflow::Workflow& workflow) {
  if (running_jobs_in(workflow::read_history(workflow)).empty() ||
      std::filesystem::exists(temporary_mark(workflow)))
    return;
  throw Failed(
      "no cluster is running here, but steps of this workflow were running on one; start its head, or name "
      "it with "
      "--head. If that cluster is gone, put `troupe run` before this command");
}

// The controller of a job that has just been stopped takes a moment to exit.
bool runs_elsewhere(const workflow::Workflow& workflow) {
  constexpr int kLooks = 20;
  for (int look = 0; look < kLooks; ++look) {
    if (!workflow::has_controller(workflow)) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return true;
}

// Stands for a cluster that this command cannot ask, and whose controller keeps the journal current.
class RecordedJobs : public ClusterJobs {
 public:
  explicit RecordedJobs(const workflow::Workflow& workflow) : ClusterJobs(nullptr, workflow) {}
  std::optional<workflow::JobView> find(const std::string& /*name*/) override { return workflow::JobView(); }
};

void stop_and_wait(JobSession& session, const JobIds& ids) {
  if (ids.empty()) return;
  session.retry([&](HeadClient& client) { return stop_jobs(client, {.ids = ids}); });
  auto have_ended = [&](HeadClient& client) { return await_jobs(client, ids, std::chrono::seconds(15)); };
  while (!session.retry(have_ended)) fmt::print(stderr, "waiting for job {} to stop\n", fmt::join(ids, ", "));
}

Controller attach_or_submit(JobSession& session, const WorkflowFile& file, const std::string& name) {
  for (const Controller& controller : find_controllers(session, file.workflow)) {
    if (controller.awaits_retry) {
      stop_and_wait(session, {controller.job});
      continue;
    }
    if (controller.definition != workflow::digest_of_text(file.text))
      throw Failed(fmt::format(
          "job {} is running an earlier version of {}; wait for it, or run `troupe workflow stop` first",
          controller.job, name));
    fmt::print(stderr, "the workflow is already running under job {}\n", controller.job);
    return controller;
  }
  if (runs_elsewhere(file.workflow)) throw Failed(kRunsElsewhere);
  std::filesystem::create_directories(file.workflow.state_directory());
  if (std::getenv(kTemporaryClusterVariable) != nullptr) {
    std::ofstream mark(temporary_mark(file.workflow));
  } else {
    std::filesystem::remove(temporary_mark(file.workflow));
  }
  ::unsetenv(kTemporaryClusterVariable);
  Controller controller = submit_controller(session, file.workflow, file.text);
  fmt::print(stderr, "the workflow runs under job {}\n", controller.job);
  return controller;
}

std::string json_lines_of(const workflow::Workflow& workflow, std::vector<workflow::StepReport> reports) {
  std::string lines;
  for (workflow::StepReport& report : reports) {
    if (std::filesystem::path log = workflow.log_of({report.name}); std::filesystem::exists(log))
      report.log = log;
    lines += workflow::format_report(report) + "\n";
  }
  return lines;
}

void write_report(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::binary);
  if (!(out << text << std::flush)) throw Failed(system_error(errno, "--report: cannot write " + path));
}

int run_workflow(const WorkflowOptions& options, bool resumes) {
  WorkflowFile file = read_workflow_file(options.file);
  std::error_code ignored;
  if (const char* own = std::getenv("TROUPE_WORKFLOW");
      own != nullptr && std::filesystem::equivalent(own, options.file, ignored))
    throw Failed(fmt::format("a step of {} cannot run its own workflow, which would wait for that step",
                             options.file));
  if (resumes && !std::filesystem::exists(file.workflow.state_directory()))
    throw Failed(fmt::format("{} has never run; start it with `troupe workflow run`", options.file));
  if (!options.report.empty()) write_report(options.report, "");
  if (!has_cluster(options)) {
    check_that_no_job_is_elsewhere(file.workflow);
    if (options.detaches)
      throw Failed(
          "a detached workflow requires a running cluster; start one with `troupe head` and `troupe node`");
    std::fputs("no cluster is running, so the workflow gets a temporary one, which ends with this command\n",
               stderr);
    ::setenv(kTemporaryClusterVariable, "1", 1);
    std::vector<std::string> words = {"run", "--local", own_program(), "workflow", "run", file.workflow.file};
    if (!options.report.empty())
      words.push_back("--report=" + std::filesystem::absolute(options.report).string());
    restart_with(words);
  }
  if (options.head) ::unsetenv(kTemporaryClusterVariable);
  if (options.detaches && std::getenv(kTemporaryClusterVariable) != nullptr)
    std::fputs(
        "warning: the workflow runs on this program's own cluster, and is interrupted when that ends\n",
        stderr);
  JobSession session(options.head);
  Controller controller = attach_or_submit(session, file, options.file);
  if (options.detaches) return kOk;
  for (std::uint64_t job = controller.job; job != 0; job = find_successor(session, controller)) {
    controller.job = job;
    stream_job_log(session, job, {.follows = true});
  }
  workflow::History history = workflow::read_history(file.workflow);
  std::string resume = quoted_command({"troupe", "workflow", "resume", options.file});
  if (!history.successes.contains(controller.run))
    throw Failed(
        fmt::format("the workflow has not finished; see `troupe job status {}`, and continue with `{}`",
                    controller.job, resume));
  if (!options.report.empty())
    write_report(options.report, json_lines_of(file.workflow, history.reports[controller.run]));
  if (!history.successes[controller.run])
    throw Failed(fmt::format("a step has failed; fix the cause, and continue with `{}`", resume));
  return kOk;
}

int show_workflow(const WorkflowOptions& options) {
  workflow::Workflow workflow = read_workflow_file(options.file).workflow;
  workflow::History history = workflow::read_history(workflow);
  std::optional<JobSession> session;
  if (has_cluster(options)) session.emplace(options.head);
  bool runs_here = session && !find_controllers(*session, workflow).empty();
  bool is_elsewhere = !runs_here && workflow::has_controller(workflow);
  if (!session && !is_elsewhere) check_that_no_job_is_elsewhere(workflow);
  ClusterJobs jobs(session ? &*session : nullptr, workflow);
  RecordedJobs recorded(workflow);
  std::vector<workflow::StepStatus> statuses =
      workflow::inspect(workflow, history, is_elsewhere ? recorded : jobs);
  std::vector<workflow::StepReport> reports = workflow::reports_of(workflow, statuses);
  if (options.json) {
    write_output(stdout, json_lines_of(workflow, reports));
    return kOk;
  }
  Table table({"STEP", "STATE", "JOB", "NOTE"});
  for (const workflow::StepReport& step : reports)
    table.add({step.name, name_of(step.state), step.job ? std::to_string(*step.job) : "-",
               step.note.substr(0, step.note.find('\n'))});
  write_output(stdout, table.text());
  if (runs_here || is_elsewhere) {
    write_output(stdout, fmt::format("{}\n", runs_here ? "the workflow is running" : kRunsElsewhere));
  } else if (std::ranges::count(statuses, StepState::pending, &workflow::StepStatus::state) > 0) {
    write_output(stdout, fmt::format("the workflow is not running; `{}` runs its pending steps\n",
                                     quoted_command({"troupe", "workflow", "run", options.file})));
  }
  return kOk;
}

// This does not parse the file, which may be in the middle of an edit.
int stop_workflow(const WorkflowOptions& options) {
  if (!std::filesystem::exists(options.file)) throw Failed(options.file + " does not exist");
  workflow::Workflow workflow{std::filesystem::absolute(options.file).lexically_normal()};
  std::string elsewhere = fmt::format("{}; stop it there", kRunsElsewhere);
  if (!has_cluster(options)) {
    if (workflow::has_controller(workflow)) throw Failed(elsewhere);
    check_that_no_job_is_elsewhere(workflow);
    fmt::print("the workflow is not running\n");
    return kOk;
  }
  JobSession session(options.head);
  JobIds controllers;
  for (const Controller& controller : find_controllers(session, workflow))
    controllers.push_back(controller.job);
  if (controllers.empty() && runs_elsewhere(workflow)) throw Failed(elsewhere);
  stop_and_wait(session, controllers);
  ClusterJobs jobs(&session, workflow);
  JobIds steps;
  for (const std::string& name : running_jobs_in(workflow::read_history(workflow))) {
    if (auto job = jobs.find(name); job && job->state == StepState::running) steps.push_back(job->id);
  }
  stop_and_wait(session, steps);
  if (controllers.empty() && steps.empty())
    fmt::print("the workflow is not running\n");
  else
    fmt::print("stopped the workflow and {}\n", count_of(steps.size(), "running step", "running steps"));
  return kOk;
}

std::shared_ptr<WorkflowOptions> add_workflow_options(App& app, std::vector<std::string> notes = {}) {
  auto options = std::make_shared<WorkflowOptions>();
  app.add_option("FILE", options->file, "workflow file (YAML)")->required();
  add_head_option(app, options->head);
  set_help(app, {.notes = std::move(notes), .examples = {command_path(app) + " workflow.yaml"}});
  return options;
}

template <bool kResumes>
Run add_workflow_run(App& app) {
  auto options = add_workflow_options(
      app, {"Steps that are up to date do not run again.",
            "On a running cluster, the workflow continues after Ctrl-C; `troupe workflow stop` stops it."});
  auto* detach = app.add_flag("--detach", options->detaches, "return without waiting for the workflow");
  app.add_option("--report", options->report,
                 "write the final state of each step to this file, as JSON lines")
      ->type_name("PATH")
      ->excludes(detach);
  return [options] { return run_workflow(*options, kResumes); };
}

Run add_workflow_status(App& app) {
  auto options = add_workflow_options(app);
  app.add_flag("--json", options->json, "print one JSON object per step");
  return [options] { return show_workflow(*options); };
}

Run add_workflow_stop(App& app) {
  auto options = add_workflow_options(app);
  return [options] { return stop_workflow(*options); };
}

}  // namespace

Run add_workflow(App& app) {
  constexpr Command kCommands[] = {
      {"run", "run the steps of a workflow that are not up to date", add_workflow_run<false>},
      {"resume", "continue a workflow that failed or was interrupted", add_workflow_run<true>},
      {"status", "show the state of each step", add_workflow_status},
      {"stop", "stop a workflow and its running steps", add_workflow_stop},
  };
  set_help(app, {.examples = {"troupe workflow run workflow.yaml", "troupe workflow status workflow.yaml"}});
  return add_family(app, kCommands);
}

}  // namespace troupe::tools
