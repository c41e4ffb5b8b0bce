#include "actors/sweep/controller/controller.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "actors/support/checked.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/storage/directory_transfer.h"
#include "core/base/clock.h"
#include "troupe/detail/time_slice.h"
#include "troupe/runtime.h"

namespace troupe::sweep {
namespace {

const LibraryClasses<SweepController> known;

constexpr std::size_t kMaxUpdate = 100;

}  // namespace

SweepController::SweepController(const std::string& directory, bool keeps_running_trials)
    : directory_(directory) {
  if (::access(journal_of(directory).c_str(), R_OK) != 0)
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("no sweep found in {}; a node must have access to the sweep directory, "
                                    "for example one started with `troupe node --cpus 0` on the same machine",
                                    directory)));
  journal_ = std::make_unique<RecordFile>(journal_of(directory), kJournalKind, [this](std::string_view text) {
    Record record = decode_record(text);
    if (record.kind == Record::Kind::plan && !plan_) {
      plan_ = std::make_unique<Plan>(read_plan(record.source));
      state_ = std::make_unique<SweepState>(*plan_);
      status_publisher_ = std::make_unique<StatusPublisher>(directory_, *plan_, *state_);
    }
    if (!state_) return;
    state_->apply(record);
    status_publisher_->take(record);
  });
  if (!state_) throw_invalid("{} contains no sweep configuration; the sweep never started", directory);
  troupe::detail::shorten_time_slice();  // Workers wait for its answers while trials occupy all CPUs.
  results_ = std::make_unique<Results>(directory, *plan_);
  files_ = std::make_unique<TrialFiles>(directory, *plan_, *state_);
  if (!keeps_running_trials) code_ = std::make_unique<CodeFiles>(*plan_, state_->code(), directory);
  // Trials that were running when the previous controller exited run again.
  for (const TrialState& trial : state_->trials()) {
    files_->review(trial);
    if (trial.status == TrialStatus::running && !keeps_running_trials)
      end(trial.number, trial.attempt, Ending::interrupted, "");
  }
  commit();
}

// A change takes effect only after the journal has recorded it.
void SweepController::commit() {
  journal_->write();
  for (std::uint32_t number : std::exchange(unreviewed_, {})) {
    bool is_active = std::any_of(active_.begin(), active_.end(),
                                 [&](const auto& one) { return one.second.trial == number; });
    if (!is_active) files_->review(state_->trials()[number - 1]);
  }
}

void SweepController::announce(const std::string& notice) {
  if (announced_.size() < kMaxUpdate && announced_.insert(notice.substr(0, notice.find('\n'))).second)
    update_.push_back(notice);
}

void SweepController::write(const Record& record) {
  journal_->add(encode_record(record));
  status_publisher_->take(record);
}

void SweepController::end(std::uint32_t trial, std::uint32_t attempt, Ending ending,
                          const std::string& note) {
  Record record;
  record.kind = Record::Kind::end;
  record.trial = trial;
  record.attempt = attempt;
  record.ending = ending;
  record.note = note;
  record.time = unix_seconds();
  const TrialState& state = state_->trials().at(trial - 1);
  bool was_running = state.status == TrialStatus::running && state.attempt == attempt;
  write(record);
  state_->apply(record);
  curves_.end(trial);
  if (std::string warning = noise_.end(*plan_, trial); !warning.empty()) announce(warning);
  unreviewed_.push_back(trial);
  for (std::uint32_t replaced : state_->last_replaced()) {
    unreviewed_.push_back(replaced);
    status_publisher_->refresh(replaced);
  }
  if (plan_->has_repeats()) {
    for (const TrialState& repeat : state_->repeats(state).trials) status_publisher_->refresh(repeat.number);
  }
  bool is_routine = state.status == TrialStatus::stopped && note.empty();
  // The state of a paused trial does not change when its process crashes or has to be terminated.
  bool is_unsaved =
      !was_running && (ending == Ending::failed || (ending == Ending::stopped && !note.empty()));
  if (is_unsaved && update_.size() < kMaxUpdate) update_.push_back(fmt::format("trial {}: {}", trial, note));
  if (was_running && !is_routine && !is_interrupted_ && !state.note.empty() && update_.size() < kMaxUpdate)
    update_.push_back(fmt::format("trial {}: {}{}", trial, state.note,
                                  state.status == TrialStatus::waiting ? "\nthe trial will be retried" : ""));
}

void SweepController::take_reports(const Message& message) {
  for (const std::string& notice : message.notices) announce(notice);
  for (const Report& report : message.reports) {
    std::optional<Record> record = state_->judge(message.trial, message.attempt, report, unix_seconds());
    if (!record) continue;
    write(*record);
    curves_.add(*plan_, *record);
    noise_.add(*plan_, *record);
    if (!record->note.empty())
      announce(fmt::format("reading {} from {} (trial {})", plan_->metric.name, record->note, record->trial));
  }
  if (state_->names().size() >= SweepState::kMaxMetrics)
    announce(fmt::format("only the first {} metrics and the sweep's objectives are recorded",
                         SweepState::kMaxMetrics));
}

void SweepController::take_observations(const Message& message) {
  if (code_ && code_->add(message.code)) record_code(static_cast<std::uint32_t>(state_->trials().size() + 1));
  if (message.sharing.empty() || !state_->sharing().empty()) return;
  Record record;
  record.kind = Record::Kind::sharing;
  record.trial = message.trial;
  record.note = message.sharing;
  record.time = unix_seconds();
  write(record);
  state_->apply(record);
  announce(fmt::format("{}{}, so the sweep will name no best trial\n  {}", kWarningPrefix, record.note,
                       kSharingAdvice));
}

void SweepController::record_code(std::uint32_t next_trial) {
  Record record;
  record.kind = Record::Kind::code;
  if (code_) record.files = code_->differences();
  if (record.files.empty()) return;
  record.time = unix_seconds();
  write(record);
  state_->apply(record);
  for (const auto& file : record.files) {
    if (state_->code().changed.contains(file.first))
      announce(
          fmt::format("{}{} has changed, so the trials of this sweep run different code\n  trial {} is the "
                      "first with version {}",
                      kWarningPrefix, file.first, next_trial, state_->code().version));
  }
  try {
    code_->keep_copies(record.files, directory_);
  } catch (const std::exception& error) {
    announce(fmt::format("{}cannot keep a copy of the code: {}", kWarningPrefix, error.what()));
  }
}

Assignment SweepController::assign(std::uint32_t worker) {
  // The worker has requested a trial before, and the response was lost.
  if (auto lost = active_.extract(worker))
    end(lost.mapped().trial, lost.mapped().attempt, Ending::interrupted,
        "its worker never received the assignment");
  std::optional<Record> record = is_interrupted_ ? std::nullopt : state_->next();
  if (!record) return {};
  if (plan_->pbt) {
    commit();
    try {
      if (!files_->prepare_generation(*record))
        announce(
            "population-based training has no effect, because trials save no checkpoint in "
            "$TROUPE_TRIAL_DIR");
    } catch (const std::filesystem::filesystem_error& error) {
      error_ =
          fmt::format("cannot copy the checkpoint of trial {}: {}; fix that and run `troupe sweep resume {}`",
                      record->trial, error.what(), directory_);
      is_interrupted_ = true;
      return {};
    }
  }
  record_code(record->trial);
  record->time = unix_seconds();
  write(*record);
  state_->apply(*record);
  if (state_->repeats_combinations() && !plan_->is_tuner)
    announce(
        "every combination of the parameters was tried, so further trials repeat them; set run_cap, or use "
        "method: grid");
  active_.insert_or_assign(worker, Active{record->trial, record->attempt});
  return {record->trial,
          record->attempt,
          record->until,
          std::move(record->at),
          state_->progress(record->trial),
          state_->usual_source()};
}

Answer SweepController::handle_message(const Message& message) {
  Answer answer;
  take_reports(message);
  take_observations(message);
  auto active = active_.find(message.worker);
  bool has_timed_out = active != active_.end() && active->second.has_timed_out;
  if (message.ended) {
    bool was_cut = has_timed_out && active->second.was_asked_to_stop && message.ending == Ending::complete;
    active_.erase(message.worker);
    end(message.trial, message.attempt, was_cut ? Ending::timed_out : message.ending,
        was_cut ? plan_->timeout_note() : message.note);
  } else if (message.trial != 0) {
    answer.directive = state_->directive(message.trial, message.attempt);
    if (answer.directive.kind == Directive::Kind::proceed) {
      if (has_timed_out) answer.directive = {Directive::Kind::stop};
      if (is_interrupted_) answer.directive = {Directive::Kind::interrupt};
    } else if (active != active_.end()) {
      active->second.has_timed_out = false;
    }
    if (active != active_.end() && answer.directive.kind != Directive::Kind::proceed)
      active->second.was_asked_to_stop = true;
  }
  if (message.wants_next) answer.next = assign(message.worker);
  commit();
  return answer;
}

// A function that was asked to stop gets time to save its files. One that never reports cannot be asked.
std::vector<std::uint32_t> SweepController::end_overdue_functions() {
  std::vector<std::uint32_t> overdue;
  for (auto& [worker, active] : active_) {
    TrialClock::Duration elapsed = active.clock.tick();
    Directive directive = state_->directive(active.trial, active.attempt);
    bool proceeds = directive.kind == Directive::Kind::proceed;
    if (proceeds && plan_->trial_time.count() > 0 && elapsed > plan_->trial_time) active.has_timed_out = true;
    if (proceeds && !active.has_timed_out) continue;
    auto allowed = active.was_asked_to_stop
                       ? plan_->finish_timeout
                       : std::chrono::seconds(directive.timeout_seconds) + plan_->grace_period;
    active.must_end_since = active.must_end_since.value_or(elapsed);
    if (elapsed - *active.must_end_since > allowed) overdue.push_back(worker);
  }
  for (std::uint32_t worker : overdue) {
    Active active = active_.extract(worker).mapped();
    end(active.trial, active.attempt, active.has_timed_out ? Ending::timed_out : Ending::stopped,
        active.has_timed_out ? plan_->timeout_note()
                             : "the trial was terminated because its function did not return");
  }
  if (!overdue.empty()) commit();
  return overdue;
}

void SweepController::lost(std::uint32_t worker, const std::string& why, bool at_fault) {
  auto active = active_.find(worker);
  if (active == active_.end()) return;
  std::uint32_t trial = active->second.trial;
  std::uint32_t attempt = active->second.attempt;
  if (active->second.is_lent && update_.size() < kMaxUpdate)
    update_.push_back(fmt::format(
        "trial {}: files saved since its last start may not have been copied back to the sweep directory",
        trial));
  active_.erase(active);
  end(trial, attempt, at_fault ? Ending::failed : Ending::lost, why);
  commit();
}

void SweepController::close(const std::string& why) {
  Record record;
  record.kind = Record::Kind::close;
  record.note = why;
  record.time = unix_seconds();
  write(record);
  journal_->write();
  state_->apply(record);
}

bool SweepController::is_still_run(std::uint32_t trial, std::uint32_t attempt) const {
  return std::any_of(active_.begin(), active_.end(), [&](const auto& one) {
    return one.second.trial == trial && one.second.attempt < attempt;
  });
}

std::string SweepController::lend_program() {
  if (program_.empty()) program_ = DirectoryTransfer(directory_).send_program(plan_->directory);
  return program_;
}

std::string SweepController::lend_trial(std::uint32_t worker) {
  auto active = active_.find(worker);
  if (active == active_.end()) return {};  // An earlier controller's trial stops at its first report.
  active->second.is_lent = true;
  return DirectoryTransfer(directory_)
      .send_trial(active->second.trial, trial_directory_of(directory_, active->second.trial));
}

void SweepController::take_back(std::uint32_t trial, std::uint32_t attempt, const std::string& archive_blob) {
  // Otherwise, a later attempt has already started without these files.
  if (state_->trials().at(trial - 1).attempt == attempt || is_still_run(trial, attempt + 1))
    DirectoryTransfer(directory_).receive_trial(trial, archive_blob, trial_directory_of(directory_, trial));
}

Result SweepController::outcome() const {
  View view = view_of(*plan_, *state_, curves_);
  Result out{{}, view.begun, view.complete,  view.stopped, view.failed,
             0,  directory_, view.timed_out, view.diverged};
  for (const TrialState& trial : state_->trials()) out.steps += trial.step - trial.inherited_steps;
  auto summarize = [&](const TrialState& trial) {
    return Best{trial.number, trial.value, to_json(plan_->parameters(trial.number, trial.at)),
                state_->objectives(trial)};
  };
  if (const TrialState* best = state_->winner()) out.best = summarize(*best);
  for (std::uint32_t number : state_->winning_front())
    out.pareto_front.push_back(summarize(state_->trials()[number - 1]));
  return out;
}

void SweepController::publish() {
  status_publisher_->expedite();
  results_->expedite();
  (void)view();
}

View SweepController::view() {
  std::vector<std::uint32_t> overdue;
  if (plan_->command.empty()) overdue = end_overdue_functions();
  if (state_->over() && state_->closed().empty()) close(state_->end_reason());
  View out = view_of(*plan_, *state_, curves_);
  out.error = error_;
  out.overdue_workers = std::move(overdue);
  out.busy_workers = static_cast<std::uint32_t>(active_.size());
  for (const auto& [worker, active] : active_) out.has_lent = out.has_lent || active.is_lent;
  out.over = out.over && active_.empty();  // Stopped and paused trials may still be saving.
  if (out.over && !std::exchange(program_, {}).empty()) DirectoryTransfer(directory_).drop_all();
  out.update = std::exchange(update_, {});
  if (auto time = std::chrono::steady_clock::now(); time - synced_ > std::chrono::seconds(1) || out.over) {
    journal_->sync();
    synced_ = time;
  }
  status_publisher_->show(out);
  results_->write(*state_, out.over);
  return out;
}

}  // namespace troupe::sweep
