// The functions of <troupe/workflow.h> that control a workflow. Its controller is part of the `troupe`
// command.
#include <fmt/core.h>

#include <fstream>
#include <sstream>

#include "actors/support/folders/temporary.h"
#include "actors/workflow/definition.h"
#include "actors/workflow/report.h"
#include "troupe/detail/troupe_command.h"

namespace troupe::workflow {
namespace {

using detail::CommandResult;

CommandResult invoke(std::vector<std::string> words, const std::string& file, const Options& options) {
  // This gives the errors their types. A workflow can be stopped while its file is invalid.
  std::string text = read_definition(file);
  if (words.front() != "stop") parse_workflow(text, file);
  bool captures_output = words.front() != "run";
  words.insert(words.begin(), "workflow");
  if (!options.head.empty()) words.push_back("--head=" + options.head);
  words.push_back(file.starts_with('-') ? "./" + file : file);
  return detail::run_troupe_command(words, captures_output);
}

void check_command(const CommandResult& result) {
  if (!result.error.empty()) throw WorkflowFailed(Error(ErrorKind::actor_error, result.error));
}

std::vector<StepReport> read_reports(std::istream&& lines) {
  std::vector<StepReport> steps;
  for (std::string line; std::getline(lines, line) && !lines.eof();) steps.push_back(parse_report(line));
  return steps;
}

void check_steps(const std::vector<StepReport>& steps) {
  std::string message;
  for (const StepReport& step : steps) {
    if (step.state == StepState::failed)
      message +=
          fmt::format("{}the step {} has failed: {}", message.empty() ? "" : "\n", step.name, step.note);
  }
  if (!message.empty()) throw WorkflowFailed(Error(ErrorKind::actor_error, message), steps);
}

}  // namespace

std::vector<StepReport> run(const std::string& file, const Options& options) {
  folders::TemporaryFolder directory;
  std::string report = directory.path() + "/report";
  CommandResult result = invoke({"run", "--report=" + report}, file, options);
  std::vector<StepReport> steps = read_reports(std::ifstream(report, std::ios::binary));
  check_steps(steps);
  check_command(result);
  if (steps.empty()) check_command({.error = "the troupe command has ended without the workflow's result"});
  return steps;
}

void submit(const std::string& file, const Options& options) {
  check_command(invoke({"run", "--detach"}, file, options));
}

std::vector<StepReport> status(const std::string& file, const Options& options) {
  CommandResult result = invoke({"status", "--json"}, file, options);
  check_command(result);
  return read_reports(std::istringstream(result.output));
}

void stop(const std::string& file, const Options& options) { check_command(invoke({"stop"}, file, options)); }

}  // namespace troupe::workflow
