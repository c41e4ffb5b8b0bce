#include "actors/workflow/executor.h"

#include <fmt/core.h>

#include <algorithm>
#include <random>

#include "actors/workflow/step_files.h"
#include "troupe/errors.h"

namespace troupe::workflow {
namespace {

struct Assessment {
  Decision decision;
  Fingerprint fingerprint = {};
  std::string result_id = {};
};

// Returns the message of a problem with files, or an empty string.
std::string file_problem_in(const std::function<void()>& work) {
  try {
    work();
    return "";
  } catch (const Failure& failure) {
    return failure.error().message;
  } catch (const std::filesystem::filesystem_error& error) {
    return fmt::format("{}: {}", error.path1().string(), error.code().message());
  }
}

// All steps that this step needs have succeeded.
Assessment assess(const Workflow& workflow, const Step& step, const History& history,
                  const std::vector<StepStatus>& statuses) {
  Assessment out;
  std::string problem = file_problem_in([&] {
    out.fingerprint = fingerprint_of(workflow, step);
    for (std::size_t earlier : step.after)
      out.fingerprint["the result of the step " + workflow.steps[earlier].name] = statuses[earlier].result_id;
    if (step.gate) {
      GateResult result = evaluate_gate(*step.gate, read_gate_file(workflow, *step.gate));
      out.decision = {result.is_open ? Action::keep : Action::close, result.description};
      for (const auto& part : out.fingerprint) out.result_id = digest_of_text(out.result_id + part.second);
      return;
    }
    const StepRecord* record = history.find(step.name);
    out.decision = decide(record, out.fingerprint, find_missing_output(workflow, step.outputs));
    if (record != nullptr) out.result_id = record->job_name;
    if (out.decision.action != Action::keep) check_outputs_are_owned(workflow, step, history.outputs);
  });
  if (!problem.empty()) out.decision = {Action::fail, problem};
  return out;
}

// Returns nothing if the step is ready, and otherwise its status.
std::optional<StepStatus> find_obstacle(const Workflow& workflow, const Step& step,
                                        const std::vector<StepStatus>& statuses) {
  std::optional<StepStatus> obstacle;
  for (std::size_t needed : step.needs) {
    StepState state = statuses[needed].state;
    if (state == StepState::succeeded) continue;
    const std::string& name = workflow.steps[needed].name;
    if (state != StepState::pending && state != StepState::running)
      return StepStatus{StepState::skipped, fmt::format("it needs {} ({})", name, name_of(state))};
    if (!obstacle) obstacle = {StepState::pending, "it waits for " + name};
  }
  return obstacle;
}

// Returns the record of a running step, updated from the state of its job. A stopped job fails the run that
// submitted it. For a later `run`, or for none, the step was only interrupted.
StepRecord after_job(const Workflow& workflow, StepRecord record, const std::optional<JobView>& job,
                     const std::string& run) {
  record.state = job && (!job->was_stopped || record.run == run) ? job->state : StepState::pending;
  record.message = job ? job->message : "the cluster does not know its job";
  if (record.state != StepState::succeeded) return record;
  if (std::string missing = find_missing_output(workflow, record.outputs); !missing.empty()) {
    record.state = StepState::failed;
    record.message = "the command succeeded, but did not create the output " + missing;
  }
  return record;
}

// A job reads its inputs at some time after its submission.
std::string find_changed_input(const Workflow& workflow, const Step& step, const Fingerprint& submitted) {
  Fingerprint now;
  std::string problem = file_problem_in([&] { now = fingerprint_of(workflow, step); });
  for (const auto& [part, digest] : now) {
    if (!submitted.contains(part) || submitted.at(part) != digest)
      return part + " changed after the step was submitted";
  }
  return problem;
}

StepState state_after(Action action) {
  if (action == Action::keep) return StepState::succeeded;
  if (action == Action::close) return StepState::closed;
  return action == Action::fail ? StepState::failed : StepState::pending;
}

}  // namespace

std::vector<StepReport> reports_of(const Workflow& workflow, const std::vector<StepStatus>& statuses) {
  std::vector<StepReport> reports;
  reports.reserve(statuses.size());
  for (std::size_t index = 0; index < statuses.size(); ++index) {
    const StepStatus& status = statuses[index];
    reports.push_back({workflow.steps[index].name, status.state,
                       status.job == 0 ? std::nullopt : std::optional(status.job), status.message});
  }
  return reports;
}

std::vector<StepStatus> inspect(const Workflow& workflow, const History& history, Jobs& jobs) {
  History current = history;
  std::vector<StepStatus> statuses;
  for (const Step& step : workflow.steps) {
    const StepRecord* record = current.find(step.name);
    std::optional<JobView> job = record == nullptr ? std::nullopt : jobs.find(record->job_name);
    if (record != nullptr && record->state == StepState::running)
      current.steps[step.name] = after_job(workflow, *record, job, "");
    std::optional<StepStatus> status = find_obstacle(workflow, step, statuses);
    if (record != nullptr && record->state == StepState::running)
      status = {StepState::running, record->message.empty() ? "" : "waiting: " + record->message};
    if (!status) {
      Assessment found = assess(workflow, step, current, statuses);
      status = {state_after(found.decision.action), found.decision.reason, 0, found.result_id};
      if (found.decision.action == Action::retry && record != nullptr && record->state == StepState::failed)
        status = {StepState::failed, record->message};
    }
    status->job = job ? job->id : 0;
    statuses.push_back(*status);
  }
  return statuses;
}

Executor::Executor(const Workflow& workflow, std::string run, Jobs& jobs, Print print)
    : workflow_(workflow),
      run_(std::move(run)),
      jobs_(jobs),
      print_(std::move(print)),
      journal_(workflow),
      steps_(workflow.steps.size()) {
  for (std::size_t index = 0; index < steps_.size(); ++index) {
    const StepRecord* record = journal_.history().find(workflow.steps[index].name);
    if (record != nullptr && (record->state == StepState::running || record->run == run_))
      steps_[index] = {record->state, record->message, 0, record->job_name};
    if (record == nullptr || record->run != run_) continue;
    if (std::optional<JobView> job = jobs_.find(record->job_name)) steps_[index].job = job->id;
  }
}

bool Executor::advance() {
  if (has_running_removed_step()) return true;
  for (std::size_t index = 0; index < steps_.size(); ++index) {
    if (steps_[index].state == StepState::running) poll(index);
  }
  for (std::size_t index = 0; index < steps_.size(); ++index) {
    if (steps_[index].state == StepState::pending) consider(index);
  }
  auto is_open = [](const StepStatus& step) {
    return step.state == StepState::pending || step.state == StepState::running;
  };
  if (std::ranges::any_of(steps_, is_open)) return true;
  finish();
  return false;
}

// The job of a step that was renamed or removed may still write to paths that other steps now use.
bool Executor::has_running_removed_step() {
  // Recording a step replaces its entry, which keeps the iterators valid.
  for (const auto& [name, record] : journal_.history().steps) {
    if (record.state != StepState::running || std::ranges::count(workflow_.steps, name, &Step::name) > 0)
      continue;
    std::optional<JobView> job = jobs_.find(record.job_name);
    StepRecord next = after_job(workflow_, record, job, run_);
    bool is_running = job && next.state == StepState::running;
    if (is_running)
      next.message =
          fmt::format("waiting for job {} of the step {}, which is no longer in the file", job->id, name);
    if (is_running && next.message == record.message) return true;
    journal_.record_step(name, next);
    if (!is_running) continue;
    print_(next.message);
    return true;
  }
  return false;
}

void Executor::poll(std::size_t index) {
  observe(index, jobs_.find(journal_.history().steps.at(workflow_.steps[index].name).job_name));
}

void Executor::observe(std::size_t index, const std::optional<JobView>& job) {
  const Step& step = workflow_.steps[index];
  StepRecord record = after_job(workflow_, journal_.history().steps.at(step.name), job, run_);
  if (record.state == StepState::running) {
    if (steps_[index].message.empty() && !record.message.empty())
      print_(fmt::format("{}: waiting: {}", step.name, record.message));
    steps_[index].message = record.message;
    return;
  }
  if (record.state == StepState::succeeded && record.run == run_) {
    record.stale_reason = find_changed_input(workflow_, step, record.fingerprint);
    if (!record.stale_reason.empty()) record.message = record.stale_reason + ", so the next run repeats it";
  }
  journal_.record_step(step.name, record);
  // The result of an earlier run counts only if it is up to date, which consider() checks.
  if (record.run != run_ || record.state == StepState::pending) {
    steps_[index] = {};
    return;
  }
  steps_[index].result_id = record.job_name;
  steps_[index].job = job ? job->id : 0;
  settle(index, record.state, record.message);
  if (record.state == StepState::failed && std::filesystem::exists(workflow_.log_of(step)))
    print_(fmt::format("{}: its output is in {}", step.name, workflow_.log_of(step).string()));
}

void Executor::consider(std::size_t index) {
  const Step& step = workflow_.steps[index];
  if (std::optional<StepStatus> obstacle = find_obstacle(workflow_, step, steps_)) {
    if (obstacle->state == StepState::skipped) settle(index, obstacle->state, obstacle->message);
    return;
  }
  bool is_in_use = has_running_dependent(index);
  if (is_in_use && !steps_[index].message.empty()) return;
  Assessment found = assess(workflow_, step, journal_.history(), steps_);
  steps_[index].result_id = found.result_id;
  if (StepState state = state_after(found.decision.action); state != StepState::pending)
    return settle(index, state, found.decision.reason);
  if (!is_in_use) return start(index, found.decision, found.fingerprint);
  steps_[index].message = "a job of an earlier run still uses its outputs";
  print_(fmt::format("{}: waiting: {}", step.name, steps_[index].message));
}

bool Executor::has_running_dependent(std::size_t index) const {
  std::vector<bool> depends(steps_.size());
  depends[index] = true;
  for (std::size_t later = index + 1; later < steps_.size(); ++later) {
    depends[later] = std::ranges::any_of(workflow_.steps[later].needs,
                                         [&](std::size_t needed) -> bool { return depends[needed]; });
    if (depends[later] && steps_[later].state == StepState::running) return true;
  }
  return false;
}

void Executor::start(std::size_t index, const Decision& decision, const Fingerprint& fingerprint) {
  const Step& step = workflow_.steps[index];
  std::string kept;
  std::string problem = file_problem_in([&] {
    clear_outputs(workflow_, step, decision.action == Action::retry);
    for (const std::string& output : step.outputs) {
      if (decision.action == Action::retry && std::filesystem::is_directory(workflow_.path_of(output)))
        kept += "; it continues with the contents of " + output;
    }
    if (decision.action == Action::start) std::filesystem::remove(workflow_.log_of(step));
  });
  if (!problem.empty()) return settle(index, StepState::failed, problem);
  std::random_device random;
  std::string name = fmt::format("{}-{:06x}{:06x}", step.name, random() & 0xffffff, random() & 0xffffff);
  journal_.record_step(step.name, {StepState::running, run_, name, fingerprint, step.outputs});
  steps_[index] = {StepState::running};
  JobView job = jobs_.submit(step, name);
  if (job.id != 0)
    print_(fmt::format("{}: submitted as job {}, because {}{}", step.name, job.id, decision.reason, kept));
  observe(index, job);
}

void Executor::settle(std::size_t index, StepState state, const std::string& message) {
  steps_[index].state = state;
  steps_[index].message = message;
  print_(fmt::format("{}: {}{}{}", workflow_.steps[index].name, name_of(state), message.empty() ? "" : ": ",
                     message));
}

void Executor::finish() {
  std::string summary;
  for (StepState state : {StepState::succeeded, StepState::failed, StepState::closed, StepState::skipped}) {
    if (auto count = std::ranges::count(steps_, state, &StepStatus::state); count > 0)
      summary += fmt::format("{}{} {}", summary.empty() ? "" : ", ", count, name_of(state));
  }
  print_(fmt::format("the workflow has finished: {}", summary));
  journal_.record_end(run_, reports_of(workflow_, steps_));
}

}  // namespace troupe::workflow
