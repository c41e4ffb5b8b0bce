// The functions of <troupe/workflow.h> that control a workflow. Its controller is part of the `troupe`
// command.
#include <fmt/core.h>

#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>

#include "actors/workflow/command.h"
#include "actors/workflow/plan.h"
#include "troupe/workflow.h"

namespace troupe::workflow {
namespace {

CommandResult invoke(std::vector<std::string> words, const std::string& file, const Options& options) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored))
    throw_failure(Error(ErrorKind::not_found, fmt::format("the workflow file \"{}\" does not exist", file)));
  bool captures_output = words.front() != "run";
  words.insert(words.begin(), "workflow");
  if (!options.head.empty()) words.push_back("--head=" + options.head);
  words.push_back(file.starts_with('-') ? "./" + file : file);
  return run_troupe_command(words, captures_output);
}

WorkflowFailed workflow_failure(const std::string& message) {
  return WorkflowFailed(Error(ErrorKind::actor_error, message));
}

std::string output_of(const CommandResult& result) {
  if (!result.error.empty()) throw workflow_failure(result.error);
  return result.output;
}

StepReport parse_report(const std::string& line) {
  auto entry = nlohmann::json::parse(line);
  StepReport report{.name = entry.at("step"), .note = entry.at("note")};
  report.state = state_named(entry.at("state"));
  if (entry.at("job").is_number()) report.job = entry["job"].get<std::uint64_t>();
  if (entry.at("log").is_string()) report.log = entry["log"];
  return report;
}

WorkflowFailed failure_of_steps(std::vector<StepReport> steps, const std::string& fallback) {
  std::string message;
  for (const StepReport& step : steps) {
    if (step.state == StepState::failed)
      message +=
          fmt::format("{}the step {} has failed: {}", message.empty() ? "" : "\n", step.name, step.note);
  }
  WorkflowFailed failure = workflow_failure(message.empty() ? fallback : message);
  failure.steps = std::move(steps);
  return failure;
}

}  // namespace

std::vector<StepReport> run(const std::string& file, const Options& options) {
  CommandResult result = invoke({"run"}, file, options);
  if (result.error.starts_with(kStepHasFailed)) throw failure_of_steps(status(file, options), result.error);
  output_of(result);
  return status(file, options);
}

void submit(const std::string& file, const Options& options) {
  output_of(invoke({"run", "--detach"}, file, options));
}

std::vector<StepReport> status(const std::string& file, const Options& options) {
  std::istringstream lines(output_of(invoke({"status", "--json"}, file, options)));
  std::vector<StepReport> steps;
  for (std::string line; std::getline(lines, line);) steps.push_back(parse_report(line));
  return steps;
}

void stop(const std::string& file, const Options& options) { output_of(invoke({"stop"}, file, options)); }

}  // namespace troupe::workflow
