#include "actors/sweep/controller/view.h"

#include <algorithm>
#include <cstdio>

#include "actors/support/checked.h"
#include "actors/support/named_values.h"
#include "actors/sweep/storage/directory.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kCurve = 32, kMaxRows = 200;

View::Row row_of(const Plan& plan, const TrialState& trial, const Curves& curves) {
  return {trial.number,
          trial.step,
          trial.until,
          trial.last,
          trial.value,
          curves.last(trial.number),
          brief(plan.parameters(trial.number, trial.at))};
}

}  // namespace

void Curves::add(const Plan& plan, const Record& report) {
  const double* value = find_named(report.metrics, plan.metric.name);
  if (value == nullptr) return;
  auto& curve = values_[report.trial];
  curve.push_back(*value);
  if (curve.size() > 2 * kCurve) curve.erase(curve.begin(), curve.end() - kCurve);
}

std::vector<double> Curves::last(std::uint32_t trial) const {
  auto found = values_.find(trial);
  if (found == values_.end()) return {};
  const auto& all = found->second;
  return {all.end() - static_cast<std::ptrdiff_t>(std::min(all.size(), kCurve)), all.end()};
}

std::string show(const Parameters& parameters) {
  std::string out;
  for (const auto& [name, value] : parameters)
    out += (out.empty() ? "" : " ") + name + "=" + format_value(value);
  return out;
}

std::string brief(const Parameters& parameters) {
  std::string out;
  for (const auto& [name, value] : parameters) {
    char digits[32] = {};
    if (const auto* number = std::get_if<double>(&value))
      std::snprintf(digits, sizeof digits, "%.4g", *number);
    out += (out.empty() ? "" : " ") + name + "=" + (digits[0] != 0 ? digits : show(value));
  }
  return out;
}

View view_of(const Plan& plan, const SweepState& state, const Curves& curves) {
  View out;
  if (state.running() > 0) {
    for (const TrialState& trial : state.trials())
      if (trial.status == TrialStatus::running && out.running.size() < kMaxRows)
        out.running.push_back(row_of(plan, trial, curves));
  }
  if (const TrialState* best = state.winner()) {
    out.best = row_of(plan, *best, curves);
    out.best.parameters = show(plan.parameters(best->number, best->at));
  }
  out.begun = static_cast<std::uint32_t>(state.trials().size());
  out.complete = state.count(TrialStatus::complete);
  out.stopped = state.count(TrialStatus::stopped);
  out.paused = state.count(TrialStatus::paused);
  out.timed_out = state.count(TrialStatus::timed_out);
  out.diverged = state.count(TrialStatus::diverged);
  out.failed = state.count(TrialStatus::failed) + out.timed_out + out.diverged;
  out.max_trials = state.max_trials();
  out.waiting = state.count(TrialStatus::waiting);
  out.wanted = state.wanted();
  out.closed = state.closed();
  out.over = state.over();
  out.has_repeats = plan.has_repeats();
  return out;
}

JournalReader::JournalReader(const std::string& directory) : journal_(journal_of(directory), kJournalKind) {
  read_new_records();
  if (!state_) throw_invalid("{} contains no sweep configuration; the sweep never started", directory);
}

void JournalReader::read_new_records() {
  journal_.poll([this](std::string_view text) { take(decode_record(text)); });
}

void JournalReader::take(const Record& record) {
  if (record.kind == Record::Kind::plan && !plan_) {
    source_ = record.source;
    plan_ = std::make_unique<Plan>(read_plan(source_));
    state_ = std::make_unique<SweepState>(*plan_);
  }
  if (!state_) return;
  state_->apply(record);
  if (record.kind == Record::Kind::report) curves_.add(*plan_, record);
  if (record.kind == Record::Kind::end) curves_.end(record.trial);
  if (record.kind == Record::Kind::prior) priors_.push_back(record);
}

}  // namespace troupe::sweep
