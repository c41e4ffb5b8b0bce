// troupe workflow run, resume, status, stop
#include <fmt/core.h>

#include <algorithm>
#include <fstream>
#include <memory>

#include "actors/workflow/control.h"
#include "actors/workflow/report.h"
#include "core/text/strings.h"
#include "tools/client/job_output.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/own_program.h"

namespace troupe::tools {
namespace {

using workflow::StepReport;
using workflow::StepState;

struct WorkflowOptions {
  std::string file, report;
  std::optional<std::string> head;
  std::vector<std::string> settings, targets, force, adopt;
  bool detaches = false, json = false;
};

// A flag without a step stands for the targets, or for all steps.
std::vector<std::string> steps_of_flag(const std::vector<std::string>& values,
                                       const WorkflowOptions& options) {
  std::vector<std::string> steps;
  for (const std::string& value : values) {
    if (!value.empty()) {
      steps.push_back(value);
    } else if (options.targets.empty()) {
      steps.emplace_back(workflow::kAllSteps);
    } else {
      steps.insert(steps.end(), options.targets.begin(), options.targets.end());
    }
  }
  return steps;
}

workflow::Request request_of(const WorkflowOptions& options) {
  workflow::Request request{.targets = options.targets,
                            .force = steps_of_flag(options.force, options),
                            .adopt = steps_of_flag(options.adopt, options)};
  for (const std::string& setting : options.settings) {
    std::size_t equals = setting.find('=');
    if (equals == 0 || equals == std::string::npos)
      throw UsageError(fmt::format("--set: expected NAME=VALUE, got \"{}\"", setting));
    request.parameters[setting.substr(0, equals)] = setting.substr(equals + 1);
  }
  return request;
}

// Appends the options that make the same request.
std::vector<std::string> with_request(std::vector<std::string> words, const workflow::Request& request) {
  for (const auto& [name, value] : request.parameters)
    words.push_back(fmt::format("--set={}={}", name, value));
  for (const std::string& step : request.force) words.push_back("--force=" + step);
  for (const std::string& step : request.adopt) words.push_back("--adopt=" + step);
  if (std::ranges::any_of(request.targets, [](const std::string& step) { return step.starts_with('-'); }))
    words.emplace_back("--");
  words.insert(words.end(), request.targets.begin(), request.targets.end());
  return words;
}

std::string json_lines_of(const std::vector<StepReport>& steps) {
  std::string lines;
  for (const StepReport& step : steps) lines += workflow::format_report(step) + "\n";
  return lines;
}

void write_report(const std::string& path, const std::vector<StepReport>& steps) {
  if (path.empty()) return;
  std::ofstream out(path, std::ios::binary);
  if (!(out << json_lines_of(steps) << std::flush))
    throw Failed(system_error(errno, "--report: cannot write " + path));
}

int run_workflow(const WorkflowOptions& options, bool resumes) {
  workflow::Request request = request_of(options);
  if (resumes) request = workflow::with_last_request(options.file, request);
  workflow::WorkflowFile file = workflow::read_workflow_file(options.file, request);
  if (resumes && !std::filesystem::exists(file.workflow.state_directory()))
    throw Failed(fmt::format("{} has never run; start it with `troupe workflow run`", options.file));
  write_report(options.report, {});
  if (workflow::needs_temporary_cluster(file, options.head, options.detaches)) {
    // After Ctrl-C, `troupe run` exits only when the steps have.
    std::vector<std::string> words = {"run",      "--local", own_executable(),
                                      "workflow", "run",     file.workflow.file};
    if (!options.report.empty())
      words.push_back("--report=" + std::filesystem::absolute(options.report).string());
    restart_with(with_request(words, request));
  }
  jobs::JobSession session(options.head);
  if (options.detaches) {
    workflow::start_workflow(session, file, own_executable(), true);
    return kOk;
  }
  std::vector<StepReport> steps = workflow::run_to_end(session, file, own_executable(), write_job_output);
  write_report(options.report, steps);
  if (std::ranges::count(steps, StepState::failed, &StepReport::state) > 0)
    throw Failed(fmt::format("a step has failed; fix the cause, and continue with `{}`",
                             text::quoted_command({"troupe", "workflow", "resume", options.file})));
  return kOk;
}

int show_workflow(const WorkflowOptions& options) {
  using Running = workflow::WorkflowStatus::Running;
  workflow::Request request = workflow::with_last_request(options.file, request_of(options));
  request.targets = options.targets;
  auto [running, steps, warnings] =
      workflow::inspect_workflow(workflow::read_workflow_file(options.file, request), options.head);
  if (options.json) {
    write_output(stdout, json_lines_of(steps));
    return kOk;
  }
  Table table({"STEP", "STATE", "JOB", "NOTE"});
  for (const StepReport& step : steps)
    table.add({step.name, name_of(step.state), step.job ? std::to_string(*step.job) : "-",
               step.note.substr(0, step.note.find('\n'))});
  write_output(stdout, table.text());
  for (const std::string& warning : warnings) fmt::print("{}\n", text::one_line(warning, 2000));
  if (!request.parameters.empty())
    fmt::print("the states are those for {}\n", text::quoted_command(with_request({}, {request.parameters})));
  if (running != Running::no) {
    fmt::print("{}\n", running == Running::here ? "the workflow is running" : workflow::kRunsElsewhere);
  } else if (std::ranges::count(steps, StepState::pending, &StepReport::state) > 0) {
    fmt::print("the workflow is not running; `{}` runs its pending steps\n",
               text::quoted_command(with_request({"troupe", "workflow", "run", options.file}, request)));
  }
  return kOk;
}

int stop_workflow(const WorkflowOptions& options) {
  if (std::optional<std::size_t> steps = workflow::stop_workflow(options.file, options.head))
    fmt::print("stopped the workflow and {}\n", count_of(*steps, "running step", "running steps"));
  else
    fmt::print("the workflow is not running\n");
  return kOk;
}

std::shared_ptr<WorkflowOptions> add_workflow_options(App& app, std::vector<std::string> notes = {}) {
  auto options = std::make_shared<WorkflowOptions>();
  app.add_option("FILE", options->file, "workflow file (YAML)")->required();
  add_head_option(app, options->head);
  set_help(app, {.notes = std::move(notes), .examples = {command_path(app) + " workflow.yaml"}});
  return options;
}

void add_request_options(App& app, WorkflowOptions& options) {
  app.add_option("STEP", options.targets, "target steps, with the steps that they need (default: all)");
  app.add_option("--set", options.settings, "value of a parameter; may be repeated (default: the file's)")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false);
}

void add_steps_option(App& app, const char* name, std::vector<std::string>& steps, const std::string& help) {
  app.add_option(name, steps, help + "; may be repeated, and without STEP means the targets (default: none)")
      ->option_text("STEP")
      ->expected(0, 1)
      ->allow_extra_args(false)
      ->take_all();
}

template <bool kResumes>
Run add_workflow_run(App& app) {
  auto options = add_workflow_options(
      app, {kResumes ? "The parameters and targets default to those of the last run."
                     : "Steps that are up to date do not run again.",
            "On a running cluster, the workflow continues after Ctrl-C; `troupe workflow stop` stops it."});
  add_request_options(app, *options);
  add_steps_option(app, "--force", options->force, "step to run even if it is up to date");
  add_steps_option(app, "--adopt", options->adopt, "step whose present outputs count as its result");
  auto* detach = app.add_flag("--detach", options->detaches, "return without waiting for the workflow");
  app.add_option("--report", options->report,
                 "write the final state of each step to this file, as JSON lines")
      ->type_name("PATH")
      ->excludes(detach);
  return [options] { return run_workflow(*options, kResumes); };
}

Run add_workflow_status(App& app) {
  auto options = add_workflow_options(app, {"The parameters default to those of the last run."});
  add_request_options(app, *options);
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
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
