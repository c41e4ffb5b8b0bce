#include "actors/sweep/conductor.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <iterator>

#include "actors/sweep/folder.h"
#include "actors/sweep/parcels.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::sweep {
namespace {

const LibraryClasses<Conductor> known;

constexpr std::size_t kMostNews = 100;

double now() {
  return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
}

}  // namespace

Conductor::Conductor(const std::string& folder, bool goes_on) : folder_(folder) {
  if (::access(journal_of(folder).c_str(), R_OK) != 0)
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("no sweep found in {}; a node must have access to the sweep directory, "
                                    "for example one started with `troupe node --cpus 0` on the same machine",
                                    folder)));
  journal_ = std::make_unique<RecordFile>(journal_of(folder), kJournalKind, [this](std::string_view text) {
    Record record = decode_record(text);
    if (record.kind == Record::Kind::plan && !plan_) {
      plan_ = std::make_unique<Plan>(read_plan(record.source));
      state_ = std::make_unique<SweepState>(*plan_);
      board_ = std::make_unique<Board>(folder_, *plan_, *state_);
    }
    if (!state_) return;
    state_->apply(record);
    board_->take(record);
  });
  if (!state_)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} contains no sweep configuration; the sweep never started", folder)));
  results_ = std::make_unique<Results>(folder, *plan_);
  // What ran when the last one ended runs again.
  for (std::size_t i = 0; i < state_->trials().size(); ++i) {
    const TrialState& trial = state_->trials()[i];
    keep_files(trial);
    if (trial.standing == Standing::running && !goes_on)
      end(trial.number, trial.attempt, Ending::interrupted, "the sweep was interrupted");
  }
  journal_->write();
}

void Conductor::write(const Record& record) {
  journal_->add(encode_record(record));
  board_->take(record);
}

void Conductor::end(std::uint32_t trial, std::uint32_t attempt, Ending ending, const std::string& note) {
  Record record;
  record.kind = Record::Kind::end;
  record.trial = trial;
  record.attempt = attempt;
  record.ending = ending;
  record.note = note;
  record.time = now();
  write(record);
  state_->apply(record);
  const TrialState& after = state_->trials().at(trial - 1);
  keep_files(after);
  if (after.standing != Standing::complete && !after.note.empty() && news_.size() < kMostNews)
    news_.push_back("trial " + std::to_string(trial) + ": " + after.note +
                    (after.standing == Standing::waiting ? "\nthe trial will be retried" : ""));
}

// Those of the best stay, and those that are needed again.
void Conductor::keep_files(const TrialState& trial) {
  bool has_ended = trial.standing == Standing::complete || trial.standing == Standing::stopped ||
                   trial.standing == Standing::failed;
  if (!has_ended || plan_->metric.name.empty()) return;
  kept_.emplace(std::isnan(trial.best) ? HUGE_VAL : plan_->metric.loss(trial.best), trial.number);
  if (kept_.size() <= plan_->keep) return;
  auto worst = std::prev(kept_.end());
  std::error_code none;  // there may be nothing
  std::filesystem::remove_all(folder_of(folder_, worst->second) + "/files", none);
  kept_.erase(worst);
}

Answer Conductor::hear(const Message& message) {
  Answer answer;
  for (const Told& told : message.told) {
    auto judged = state_->judge(message.trial, message.attempt, told.step, told.metrics, now());
    if (judged.record) {
      write(*judged.record);
      curves_.add(*plan_, *judged.record);
    }
    answer.goes_on = judged.verdict == Verdict::go_on && state_->closed().empty();
  }
  if (message.ended) {
    active_.erase(message.worker);
    curves_.end(message.trial);
    end(message.trial, message.attempt, message.ending, message.note);
  }
  // It asked before, and its answer was lost.
  if (auto lost = active_.find(message.worker); message.wants_next && lost != active_.end()) {
    end(lost->second.trial, lost->second.attempt, Ending::interrupted,
        "its worker never received the assignment");
    active_.erase(lost);
  }
  if (message.wants_next) {
    if (auto record = state_->next()) {
      record->time = now();
      write(*record);
      state_->apply(*record);
      active_[message.worker] = {record->trial, record->attempt};
      answer.next = {record->trial, record->attempt, record->until, record->at};
    }
  }
  journal_->write();  // before anything of it takes effect
  return answer;
}

void Conductor::lost(std::uint32_t worker, const std::string& why, bool at_fault) {
  auto active = active_.find(worker);
  if (active == active_.end()) return;
  auto [trial, attempt, is_lent] = active->second;
  if (is_lent && news_.size() < kMostNews)
    news_.push_back(fmt::format(
        "trial {}: files saved since its last start may not have been copied back to the sweep directory",
        trial));
  active_.erase(active);
  curves_.end(trial);
  end(trial, attempt, at_fault ? Ending::failed : Ending::lost, why);
  journal_->write();
}

void Conductor::close(const std::string& why) {
  Record record;
  record.kind = Record::Kind::close;
  record.note = why;
  record.time = now();
  write(record);
  journal_->write();
  state_->apply(record);
}

bool Conductor::is_still_run(std::uint32_t trial, std::uint32_t attempt) const {
  return std::any_of(active_.begin(), active_.end(), [&](const auto& one) {
    return one.second.trial == trial && one.second.attempt < attempt;
  });
}

std::string Conductor::lend_program() {
  if (program_.empty()) program_ = Parcels(folder_).send_program(plan_->folder);
  return program_;
}

std::string Conductor::lend_trial(std::uint32_t worker) {
  auto active = active_.find(worker);
  if (active == active_.end()) return {};  // an earlier conductor's: it is stopped with its first report
  active->second.is_lent = true;
  return Parcels(folder_).send_trial(active->second.trial, folder_of(folder_, active->second.trial));
}

void Conductor::take_back(std::uint32_t trial, std::uint32_t attempt, const std::string& parcel) {
  // Else a later attempt has begun without it.
  if (state_->trials().at(trial - 1).attempt == attempt || is_still_run(trial, attempt + 1))
    Parcels(folder_).receive_trial(trial, parcel, folder_of(folder_, trial));
}

View Conductor::view() {
  if (state_->over() && state_->closed().empty()) close(kDone);
  View out = view_of(*plan_, *state_, curves_);
  for (const auto& [worker, active] : active_) out.has_lent = out.has_lent || active.is_lent;
  out.over = out.over && !out.has_lent;
  if (out.over && !std::exchange(program_, {}).empty()) Parcels(folder_).drop_all();
  out.news = std::exchange(news_, {});
  if (auto time = std::chrono::steady_clock::now(); time - synced_ > std::chrono::seconds(1) || out.over) {
    journal_->sync();
    synced_ = time;
  }
  board_->show(out);
  results_->write(*state_, out.over);
  return out;
}

}  // namespace troupe::sweep
