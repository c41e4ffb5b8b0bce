#include "actors/workflow/executor.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "actors/workflow/attempt.h"
#include "actors/workflow/dependencies.h"
#include "actors/workflow/evidence.h"
#include "actors/workflow/items.h"
#include "core/text/strings.h"

namespace troupe::workflow {
namespace {

constexpr int kMaxRepeats = 2;
constexpr int kMaxSinglePolls = 20;
constexpr std::chrono::seconds kDigestSaveInterval{10};

// A step gets only the parameters that it names, so that it cannot depend on another one unnoticed.
Values variables_of_step(const Workflow& workflow, const Step& step, const Fingerprint& fingerprint,
                         const Observation& known) {
  Values variables = step.item;
  for (const auto& [name, value] : workflow.parameters) {
    if (fingerprint.contains(std::string(kParameterPart) + name) ||
        known.contains(std::string(kVariablePart) + name))
      variables.emplace(name, value);
  }
  return variables;
}

// A step under `after` may create files that it does not declare.
bool follows_undeclared_work(const Workflow& workflow, std::size_t index) {
  for (std::size_t other = 0; other <= index; ++other) {
    if (!workflow.steps[other].after.empty() && depends_on(workflow, index, other)) return true;
  }
  return false;
}

void remove_empty_parents(const Workflow& workflow, const std::string& output) {
  std::error_code is_in_use;
  for (std::string path = parent_of(workflow.path_of(output));
       !is_within(workflow.directory(), path) && workflow.producers.inside(path).empty() &&
       !std::filesystem::is_symlink(path) && std::filesystem::remove(path, is_in_use);)
    path = parent_of(path);
}

}  // namespace

Executor::Executor(const Workflow& workflow, std::string run, Jobs& jobs, Print print)
    : run_(std::move(run)),
      jobs_(jobs),
      print_(std::move(print)),
      journal_(workflow),
      survey_(workflow, journal_.history()) {
  take_over();
}

// Continues with the jobs that are running, and with the failures of this run.
void Executor::take_over() {
  for (std::size_t index = 0; index < size(); ++index) {
    const StepRecord* record = journal_.history().find(step_at(index).name);
    if (record == nullptr || !step_at(index).is_job() || !seen_.insert(step_at(index).name).second) continue;
    has_changed_files_ |= record->run == run_;
    if (record->state == StepState::running || (record->run == run_ && record->state == StepState::failed))
      status_at(index) = {record->state, record->message, jobs_.find_id(record->job_name)};
  }
}

bool Executor::advance() {
  for (bool is_renumbered = true; is_renumbered;) {
    if (has_running_removed_step()) return true;
    poll();
    if (!std::exchange(has_begun_, true) && !has_changed_files_) check_inputs();
    if (std::exchange(has_new_steps_, false)) retire_orphans();
    is_renumbered = false;
    for (std::size_t index = 0; index < size() && !is_renumbered; ++index)
      is_renumbered =
          status_at(index).state == StepState::pending && step_at(index).is_selected && consider(index);
  }
  if (auto now = std::chrono::steady_clock::now(); now > saved_ + kDigestSaveInterval) {
    survey_.digests().save();
    saved_ = now;
  }
  for (std::size_t index = 0; index < size(); ++index) {
    StepState state = status_at(index).state;
    if (step_at(index).is_selected && (state == StepState::pending || state == StepState::running))
      return true;
  }
  if (has_changed_files_ && !verify()) return true;
  finish();
  return false;
}

void Executor::warn_about_leftover(const Step& step, const std::string& input) {
  const Workflow& workflow = survey_.workflow();
  const auto* writer = journal_.history().writers.containing(input);
  if (writer != nullptr && !awaits_member(workflow, writer->second.step) &&
      workflow.producers.overlapping(workflow.path_of(input)).empty() && is_present(workflow.path_of(input)))
    warn(step, fmt::format("the input {} remains from the step {}, which no longer produces it", input,
                           writer->second.step));
}

void Executor::check_inputs() {
  std::string culprit;
  for (std::size_t index = 0; index < size(); ++index) {
    bool is_due = status_at(index).state == StepState::pending && step_at(index).is_selected;
    if (!is_due) continue;
    for (const std::string& declared : step_at(index).inputs) warn_about_leftover(step_at(index), declared);
    std::string input = survey_.find_hopeless_input(index);
    if (input.empty()) continue;
    std::string problem =
        fmt::format("the input {} does not exist, and is not the output of any step", input);
    if (follows_undeclared_work(survey_.workflow(), index)) {
      warn(step_at(index), problem);
    } else {
      settle(index, StepState::failed, problem);
      culprit = step_at(index).name;
    }
  }
  for (StepStatus& status : survey_.statuses()) {
    if (!culprit.empty() && status.state == StepState::pending)
      status = {StepState::skipped, fmt::format("no step starts while {} lacks an input", culprit)};
  }
}

void Executor::retire_orphans() {
  const Workflow& workflow = survey_.workflow();
  for (const Orphan& orphan : find_orphans(workflow, journal_.history())) {
    const std::string& output = orphan.output;
    auto is_due = [this](std::size_t user) { return status_at(user).state == StepState::pending; };
    if (std::ranges::none_of(orphan.users, is_due)) continue;
    std::string note;
    bool is_from_job = false;
    std::string problem = file_problem_in([&] {
      is_from_job = survey_.store().is_from_job(output);
      if (!is_from_job) return;
      note = survey_.store().set_aside(output, false, false);
      remove_empty_parents(workflow, output);
    });
    if (!problem.empty()) {
      for (std::size_t user : orphan.users) settle(user, StepState::failed, problem);
      continue;
    }
    journal_.record_release(output);
    has_changed_files_ = true;
    if (is_from_job) {
      print_(fmt::format(
          "no step produces {} any longer, so {}", output,
          note.empty() ? "it was moved to " + workflow.shortened(workflow.state_directory() / "previous")
                       : note));
    } else {
      warn(step_at(orphan.users.front()),
           fmt::format(
               "no step produces {} any longer, but it differs from what its step has left, so it stays "
               "as your own file; remove it unless steps should read it",
               output));
    }
  }
  survey_.refresh();
}

// The job of a step that was renamed or removed may still write to paths that other steps now use.
bool Executor::has_running_removed_step() {
  // Recording a step replaces its entry, which keeps the iterators valid.
  for (const auto& [name, record] : journal_.history().steps) {
    if (record.state != StepState::running || seen_.contains(name) || awaits_member(survey_.workflow(), name))
      continue;
    std::optional<JobView> job = jobs_.find(record.job_name);
    StepRecord next = survey_.conclude(std::nullopt, record, job, run_, false).record;
    if (!job || next.state != StepState::running) {
      record_conclusion(name, next);
      continue;
    }
    next.message =
        fmt::format("waiting for job {} of the step {}, which is no longer in the file", job->id, name);
    if (next.message == record.message) return true;
    journal_.record_step(name, next);
    print_(next.message);
    return true;
  }
  return false;
}

// The files are examined only after all jobs, so that what is remembered of them follows each job's end.
void Executor::poll() {
  std::map<std::string, JobView> active;
  if (std::ranges::count(survey_.statuses(), StepState::running, &StepStatus::state) > kMaxSinglePolls)
    active = jobs_.list_active();
  std::map<std::size_t, std::optional<JobView>> jobs;
  for (std::size_t index = 0; index < size(); ++index) {
    if (status_at(index).state != StepState::running) continue;
    const std::string& name = journal_.history().steps.at(step_at(index).name).job_name;
    jobs[index] = active.contains(name) ? active[name] : jobs_.find(name);
  }
  survey_.refresh();
  auto has_ended = [](const auto& entry) {
    return !entry.second || entry.second->state != StepState::running;
  };
  if (std::ranges::any_of(jobs, has_ended)) survey_.follow_jobs();
  for (const auto& [index, job] : jobs) observe(index, job);
  if (!std::exchange(has_learned_, false)) return;
  survey_.relink();
  has_new_steps_ = true;
}

void Executor::record_step(const std::string& name, const StepRecord& record) {
  survey_.observations().save(record.observation.value_or(""));
  journal_.record_step(name, record);
}

void Executor::record_conclusion(const std::string& name, const StepRecord& record) {
  record_step(name, record);
  remove_attempt_files(attempt_file(survey_.workflow(), record.job_name));
}

void Executor::observe(std::size_t index, const std::optional<JobView>& job) {
  const Step& step = step_at(index);
  const StepRecord& started = journal_.history().steps.at(step.name);
  if (job && job->state == StepState::running) {
    watched_.insert(started.job_name);
    if (status_at(index).message.empty() && !job->message.empty())
      print_(fmt::format("{}: waiting: {}", step.name, job->message));
    status_at(index).message = job->message;
    return;
  }
  auto conclude = [&] {
    return survey_.conclude(index, started, job, run_, watched_.contains(started.job_name));
  };
  Conclusion conclusion = conclude();
  // A running job may just have added a file to an input.
  if (!conclusion.record.stale_reason.empty() && conclusion.record.reclaimed.empty() && survey_.follow_jobs())
    conclusion = conclude();
  auto& [record, repeats, waits, has_learned] = conclusion;
  has_learned_ |= has_learned || waits;
  if ((repeats || waits) && !has_learned && ++repeats_[step.name] > kMaxRepeats) {
    record.state = StepState::failed;
    record.message = fmt::format("{}, in {} jobs in a row", record.stale_reason, kMaxRepeats + 1);
  }
  if (record.state == StepState::succeeded && !record.stale_reason.empty())
    record.message = "warning: " + record.stale_reason + ", so the next run repeats it";
  record_conclusion(step.name, record);
  // The result of an earlier run counts only if it is up to date, which consider() checks.
  if (record.run != run_ || record.state == StepState::pending ||
      ((repeats || waits) && record.state != StepState::failed)) {
    if (job && job->state == StepState::pending) print_(fmt::format("{}: {}", step.name, job->message));
    status_at(index) = {};
    return;
  }
  status_at(index).job = job ? job->id : 0;
  survey_.pass_on(index, record);
  settle(index, record.state, record.message);
  if (std::filesystem::path log = survey_.workflow().log_of(step);
      record.state == StepState::failed && std::filesystem::exists(log))
    print_(fmt::format("{}: its output is in {}", step.name, log.string()));
}

// Returns whether the steps were renumbered.
bool Executor::consider(std::size_t index) {
  const Workflow& workflow = survey_.workflow();
  const Step& step = step_at(index);
  if (std::optional<StepStatus> obstacle = survey_.find_obstacle(index)) {
    if (obstacle->state != StepState::skipped) return false;
    settle(index, obstacle->state, obstacle->message);
    for (const std::string& output : step.outputs) {
      if (is_present(workflow.path_of(output)))
        warn(step, fmt::format("the output {} remains from an earlier run", output));
    }
    return false;
  }
  if (step.awaits_items()) return expand(index);
  if (!status_at(index).message.empty() && has_running_dependent(index)) return false;
  const StepRecord* last = journal_.history().find(step.name);
  bool has_run = last != nullptr && last->run == run_;
  bool is_forced = (step.runs_always || is_listed(workflow.request.force, step)) &&
                   (!has_run || last->state != StepState::succeeded);
  Assessment found = survey_.assess(index, is_forced, !has_run);
  for (const std::string& warning : found.evidence.warnings) warn(step, warning);
  for (const auto& input : found.evidence.inputs) warn_about_leftover(step, input.first);
  Action action = found.decision.action;
  if (action == Action::fail || action == Action::close) {
    settle(index, action == Action::fail ? StepState::failed : StepState::closed, found.decision.reason);
  } else if (action == Action::keep || action == Action::record) {
    accept(index, found);
  } else if (has_running_dependent(index)) {
    status_at(index).message = "a job of an earlier run still uses its outputs";
    print_(fmt::format("{}: waiting: {}", step.name, status_at(index).message));
  } else if (action != Action::restore) {
    start(index, std::move(found));
  } else if (restore(index, found)) {
    found.decision.reason = "its earlier result was restored, because " + found.decision.reason;
    accept(index, found);
  }
  return false;
}

bool Executor::expand(std::size_t index) {
  if (std::string problem = survey_.expand(index); !problem.empty()) {
    settle(index, StepState::failed, problem);
    return false;
  }
  take_over();
  has_new_steps_ = true;
  return true;
}

void Executor::accept(std::size_t index, const Assessment& found) {
  const Step& step = step_at(index);
  if (found.decision.action != Action::keep) record_step(step.name, found.record);
  if (!found.former_name.empty()) {
    StepRecord former = journal_.history().steps.at(found.former_name);
    former.stale_reason = "it was renamed to " + step.name;
    journal_.record_step(found.former_name, former);
  }
  if (step.group) {
    std::error_code ignored;  // A step that needs the directory reports that it is missing.
    for (const std::string& pattern : step.group->outputs)
      std::filesystem::create_directories(fixed_directory_of(pattern), ignored);
    if (step.group->size == 0) warn(step, fmt::format("foreach of {} has no items", step.name));
    survey_.refresh();
  }
  if (found.record.run == run_)
    status_at(index).job = jobs_.find(found.record.job_name).value_or(JobView()).id;
  survey_.pass_on(index, found.record);
  settle(index, StepState::succeeded, found.decision.reason);
}

// After a crash, the step must not continue from a mixture of outputs.
void Executor::disown_partial_outputs(const Step& step) {
  const StepRecord* last = journal_.history().find(step.name);
  if (last == nullptr || last->state == StepState::succeeded || step.resumed.empty()) return;
  StepRecord record = *last;
  record.stale_reason = "its partial outputs were removed";
  journal_.record_step(step.name, record);
}

// If it returns false, the step has failed or must be considered again.
bool Executor::restore(std::size_t index, const Assessment& found) {
  const Step& step = step_at(index);
  OutputStore& store = survey_.store();
  disown_partial_outputs(step);
  has_changed_files_ = true;
  bool is_intact = true;
  std::string problem = file_problem_in([&] {
    for (const auto& [output, digest] : found.record.digests.value_or(Values())) {
      if (store.is_in_place(output, digest)) continue;
      bool is_prepared = found.record.prepared.contains(output);
      if (std::string note = store.set_aside(output, is_prepared); !note.empty())
        print_(fmt::format("{}: {}", step.name, note));
      store.bring_back(output, digest, is_prepared);
      store.limit_versions(output);
      if (store.is_in_place(output, digest)) continue;
      warn(step, fmt::format("the saved version of {} is damaged", output));
      remove_output(survey_.workflow().path_of(output), is_prepared);
      is_intact = false;
    }
  });
  survey_.refresh_names();
  if (!problem.empty()) settle(index, StepState::failed, problem);
  return is_intact && problem.empty();
}

bool Executor::has_running_dependent(std::size_t index) {
  const Workflow& workflow = survey_.workflow();
  for (std::size_t later = index + 1; later < size(); ++later) {
    bool is_running = status_at(later).state == StepState::running;
    if (step_at(later).awaits_items()) {
      const auto& records = journal_.history().steps;
      std::string prefix = step_at(later).name + "@";
      for (auto at = records.lower_bound(prefix); at != records.end() && at->first.starts_with(prefix);
           ++at) {
        std::optional<JobView> job =
            at->second.state == StepState::running ? jobs_.find(at->second.job_name) : std::nullopt;
        is_running |= job && job->state == StepState::running;
      }
    }
    if (is_running && depends_on(workflow, later, index)) return true;
  }
  return false;
}

void Executor::start(std::size_t index, Assessment found) {
  const Workflow& workflow = survey_.workflow();
  const Step& step = step_at(index);
  StepRecord& record = found.record;
  record.run = run_;
  record.job_name = new_job_name(step.name);
  bool resumes = found.decision.action == Action::resume;
  if (!resumes) disown_partial_outputs(step);
  has_changed_files_ = true;
  std::string notes;
  std::string problem = file_problem_in([&] {
    for (const std::string& output : step.outputs) {
      bool is_kept =
          resumes && std::ranges::count(step.resumed, output) > 0 && is_present(workflow.path_of(output));
      std::string note = is_kept ? "it continues with " + output
                                 : survey_.store().set_aside(output, record.prepared.contains(output));
      if (!note.empty()) notes += "; " + note;
      survey_.store().limit_versions(output);
    }
    const StepRecord* last = journal_.history().find(step.name);
    if (last == nullptr || last->state == StepState::succeeded || last->fingerprint != record.fingerprint)
      std::filesystem::remove(workflow.log_of(step));
    write_attempt_file(workflow, record.job_name, step, record.prepared);
  });
  if (!problem.empty()) return settle(index, StepState::failed, problem);
  record_step(step.name, record);
  seen_.insert(step.name);
  status_at(index) = {StepState::running};
  Values variables = variables_of_step(workflow, step, record.fingerprint,
                                       *survey_.observations().find(record.observation.value_or("")));
  variables["TROUPE_WORKFLOW_INPUTS"] = key_of(record.fingerprint);
  JobView job = jobs_.submit(step, variables, record.job_name);
  if (job.id != 0)
    print_(fmt::format("{}: submitted as job {}, because {}{}", step.name, job.id, found.decision.reason,
                       notes));
  observe(index, job);
}

void Executor::settle(std::size_t index, StepState state, const std::string& message) {
  status_at(index).state = state;
  status_at(index).message = message;
  print_(
      fmt::format("{}: {}{}{}", step_at(index).name, name_of(state), message.empty() ? "" : ": ", message));
}

void Executor::warn(const Step& step, const std::string& warning) {
  if (warnings_.insert(warning).second)
    print_(fmt::format("{}: warning: {}", step.name, text::one_line(warning, 2000)));
}

// Finds what has changed since each step succeeded. Returns false if the run starts over, because an input
// was edited or an output damaged. If an output is damaged twice in a row, a later step is the cause.
bool Executor::verify() {
  survey_.refresh_for_verification();
  bool starts_over = false;
  bool may_start_over = !has_started_over_ &&
                        std::ranges::count(survey_.statuses(), StepState::failed, &StepStatus::state) == 0;
  auto repeat = [&](std::size_t index, const std::string& change) {
    if (!may_start_over) return settle(index, StepState::failed, change);
    print_(fmt::format("{}: {}, so the run checks all steps again", step_at(index).name, change));
    starts_over = true;
  };
  for (std::size_t index = 0; index < size(); ++index) {
    const Step& step = step_at(index);
    if (std::string change = survey_.find_outdated_decision(index); !change.empty()) repeat(index, change);
    if (!step.is_job() || status_at(index).state != StepState::succeeded) continue;
    Assessment found = survey_.assess(index);
    for (const std::string& warning : found.evidence.warnings) warn(step, warning);
    StepRecord record = journal_.history().steps.at(step.name);
    bool must_repeat =
        (found.is_overwritten && !record.was_overwritten) ||
        (record.stale_reason.empty() && (has_edited_input(survey_.workflow(), record, found.evidence) ||
                                         (found.has_edited_file && may_start_over)));
    if (std::exchange(record.was_overwritten, found.is_overwritten) != found.is_overwritten)
      journal_.record_step(step.name, record);
    std::string change = fmt::format("{} since {} succeeded", found.decision.reason, step.name);
    if (must_repeat) {
      repeat(index, change);
    } else if (found.decision.action != Action::keep && record.stale_reason.empty()) {
      warn(step, change + ", so the next run repeats the step");
    }
  }
  if (!starts_over) return true;
  has_started_over_ = true;
  survey_.start_over();
  return false;
}

void Executor::finish() {
  if (has_changed_files_) {
    auto report = [this](const std::string& version) {
      print_(fmt::format("the saved output {} was deleted because of keep_size", version));
    };
    if (std::string problem = file_problem_in([&] { survey_.store().limit_size(report); }); !problem.empty())
      print_("warning: cannot apply keep_size: " + problem);
  }
  survey_.digests().save();
  if (has_changed_files_) survey_.observations().remove_others(journal_.history().observations());
  std::vector<StepReport> reports = survey_.reports();
  std::string summary;
  for (StepState state : {StepState::succeeded, StepState::failed, StepState::closed, StepState::skipped}) {
    if (auto count = std::ranges::count(reports, state, &StepReport::state); count > 0)
      summary += fmt::format("{}{} {}", summary.empty() ? "" : ", ", count, name_of(state));
  }
  print_(fmt::format("the workflow has finished: {}", summary));
  journal_.record_end(run_, reports);
}

}  // namespace troupe::workflow
