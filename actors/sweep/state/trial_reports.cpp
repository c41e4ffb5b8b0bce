// The part of SweepState that records reports, ranks trials, and tells running trials how to proceed.
#include <algorithm>
#include <cmath>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {
namespace {

// When the sweep closes, a trial whose length is unknown may just be saving its model.
constexpr std::int64_t kClosingTimeoutSeconds = 10;

std::optional<double> find_value(const Metrics& metrics, const std::string& name) {
  auto found =
      std::find_if(metrics.rbegin(), metrics.rend(), [&](const auto& one) { return one.first == name; });
  return found == metrics.rend() ? std::nullopt : std::optional(found->second);
}

void set_indexed(IndexedMetrics& metrics, std::uint16_t index, double value) {
  auto slot = std::ranges::lower_bound(metrics, index, {}, &IndexedMetrics::value_type::first);
  if (slot == metrics.end() || slot->first != index) slot = metrics.insert(slot, {index, 0});
  slot->second = value;
}

}  // namespace

std::optional<Record> SweepState::judge(std::uint32_t number, std::uint32_t attempt, Report given,
                                        double time) {
  if (number == 0 || number > trials_.size()) return {};
  const TrialState& trial = trials_[number - 1];
  if (trial.attempt != attempt ||
      (trial.status != TrialStatus::running && trial.status != TrialStatus::paused))
    return {};
  TrialHistory& history = histories_[number];
  bool is_paused = trial.status == TrialStatus::paused;
  if (find_value(given.metrics, plan_.metric.name) && (is_paused || history.is_finishing)) {
    ++history.renewals;
    // After its last step, a program may evaluate its model before it saves. A later epoch shows that it
    // still trains.
    bool continues_later = is_paused || (population_ && trial.step < plan_.max_steps());
    if (given.step > trial.step)
      history.overruns =
          history.overruns || given.is_numbered || ++history.extra_reports > (continues_later ? 1 : 2);
    if (given.step > trial.step || is_paused) return {};
  }
  Record out;
  out.kind = Record::Kind::report;
  out.trial = number;
  out.attempt = attempt;
  out.time = time;
  out.step = given.step;
  out.metrics = std::move(given.metrics);
  out.late = std::move(given.late);
  out.label = given.label;
  out.metric_source = given.source;
  if (!source_counts_.contains(given.source)) out.note = std::move(given.origin);
  idle_ = false;
  out.verdict = report(out, {});
  return out;
}

Directive SweepState::directive(std::uint32_t number, std::uint32_t attempt) const {
  Directive stop{Directive::Kind::stop};
  Directive finish{Directive::Kind::finish, plan_.finish_timeout.count()};
  auto found = histories_.find(number);
  if (found == histories_.end()) return stop;
  const TrialHistory& history = found->second;
  const TrialState& trial = trials_[number - 1];
  if (trial.attempt != attempt) return stop;
  if (history.overruns) return {stop.kind, 0, history.renewals};
  if (trial.status != TrialStatus::running && trial.status != TrialStatus::paused) return stop;
  if (trial.status == TrialStatus::paused || history.is_finishing)
    return {finish.kind, finish.timeout_seconds, history.renewals};
  if (closed_.empty()) return {};
  if (!history.has_reported) return stop;
  if (number == target_trial_ || trial.step == full_length_) return finish;
  return {Directive::Kind::finish, std::min(kClosingTimeoutSeconds, finish.timeout_seconds)};
}

void SweepState::store_metrics(TrialState& trial, const Metrics& metrics) {
  for (const auto& [name, value] : metrics) {
    auto known = name_indexes_.find(name);
    if (known == name_indexes_.end()) {
      if (names_.size() >= kMaxMetrics && !plan_.is_objective(name)) continue;
      known = name_indexes_.emplace(name, static_cast<std::uint16_t>(names_.size())).first;
      names_.push_back(name);
    }
    set_indexed(trial.metrics, known->second, value);
  }
}

// Stores either the record's late metrics or its others, if they describe the trial's best step.
void SweepState::store_best_metrics(TrialState& trial, const Record& record, bool late) const {
  if (std::isnan(trial.best) || (late ? record.late.step : record.step) != trial.best_step) return;
  for (const auto& [name, value] : record.metrics) {
    bool is_late = std::ranges::find(record.late.names, name) != record.late.names.end();
    if (is_late != late || name == plan_.metric.name) continue;
    if (auto known = name_indexes_.find(name); known != name_indexes_.end())
      set_indexed(trial.best_metrics, known->second, value);
  }
}

Verdict SweepState::decide(const TrialState& trial, TrialHistory& history) {
  Verdict verdict = Verdict::go_on;
  // A trial that runs again repeats steps that the rule has seen.
  if (trial.step > history.judged_step && !trial.is_exempt) {
    history.judged_step = trial.step;
    verdict = rule_->reported(trial.number, trial.step,
                              std::isfinite(trial.last) ? plan_.metric.loss(trial.recent) : HUGE_VAL);
  }
  if (verdict == Verdict::pause) return verdict;
  for (std::int64_t last : {plan_.max_steps(), history.final_step, population_ ? trial.until : 0})
    if (last > 0 && trial.step >= last) return Verdict::finish;
  if (trial.number == target_trial_) return Verdict::go_on;
  // The trial that would win the sweep must not be terminated before it has saved its model.
  if (best() == &trial && !plan_.command.empty()) verdict = Verdict::go_on;
  if (!closed_.empty() || (plan_.has_repeats() && repeats(trial).is_outvoted)) verdict = Verdict::stop;
  // Stopping a program at its own last step would only cost it its model. A function saves after report()
  // anyway.
  if (verdict == Verdict::stop && trial.step == full_length_ && !plan_.command.empty())
    return Verdict::finish;
  return verdict;
}

Verdict SweepState::report(const Record& record, std::optional<Verdict> written) {
  if (record.trial == 0 || record.trial > trials_.size()) return Verdict::stop;
  TrialState& trial = trials_[record.trial - 1];
  std::optional<double> value = find_value(record.metrics, plan_.metric.name);
  if (plan_.metric.name.empty() && plan_.is_tuner) trial.step = record.step;
  if (!value || trial.status != TrialStatus::running) {
    store_metrics(trial, record.metrics);
    for (bool late : {true, false}) store_best_metrics(trial, record, late);
    return Verdict::go_on;
  }
  TrialHistory& history = histories_[record.trial];
  if (trial.attempt > 1 && !history.has_reported && record.step <= 1)
    trial.metrics.clear();  // They belong to an earlier attempt.
  store_metrics(trial, record.metrics);
  store_best_metrics(trial, record, true);
  if (history.add(trial, plan_, {record.step, {}, record.label, record.metric_source}, *value))
    store_best_metrics(trial, record, false);
  source_counts_.try_emplace(record.metric_source, 0);
  rank(trial, ranking_value(trial));
  if ((!plan_.ranks_by_last && !plan_.has_repeats()) || plan_.pbt) check_target(trial, *value);
  Verdict verdict = decide(trial, history);
  verdict = written.value_or(verdict);
  if (verdict == Verdict::finish) {
    history.is_finishing = true;
    history.final_step = record.step;
  } else if (verdict != Verdict::go_on) {
    trial.took = record.time - trial.began;
    // Journals of version 1 have the verdict stop for a trial's last step.
    bool is_last = plan_.version < 2 && plan_.stopping.max > 0 && record.step >= plan_.stopping.max;
    conclude(trial, verdict == Verdict::pause ? TrialStatus::paused
                    : is_last                 ? TrialStatus::complete
                                              : TrialStatus::stopped);
  }
  return verdict;
}

void SweepState::check_target(const TrialState& trial, double value) {
  if (!closed_.empty() || !plan_.metric.reaches_target(value)) return;
  closed_ = plan_.metric.name + " has reached its target, " + show_number(plan_.metric.target.value_or(0));
  target_trial_ = trial.number;
}

double SweepState::ranking_value(const TrialState& trial) const {
  if (!trial.has_metric || !std::isfinite(trial.last)) return NAN;
  return plan_.has_repeats() ? repeats(trial).mean : trial.own_value(plan_);
}

void SweepState::rank(TrialState& trial, double value) {
  if (value == trial.value) return;
  if (!std::isnan(trial.value)) open_ranking_.erase({plan_.metric.loss(trial.value), trial.number});
  trial.value = value;
  if (!std::isnan(value)) open_ranking_.emplace(plan_.metric.loss(value), trial.number);
}

const TrialState* SweepState::best() const {
  // Of the trials that tie in the first objective, the front has one that is not dominated.
  if (!plan_.other_metrics.empty()) {
    if (auto front = pareto_.front(); !front.empty()) return &trials_[front.front() - 1];
  }
  std::optional<Ranked> leader = final_best_;
  if (!open_ranking_.empty() && (!leader || *open_ranking_.begin() < *leader))
    leader = *open_ranking_.begin();
  return leader ? &trials_[leader->second - 1] : nullptr;
}

std::vector<double> SweepState::objectives(const TrialState& trial) const {
  std::vector<double> values = {plan_.has_repeats() ? trial.value : trial.own_value(plan_)};
  for (const Metric& metric : plan_.other_metrics) {
    auto has_name = [&](const auto& one) { return names_[one.first] == metric.name; };
    auto found = std::find_if(trial.metrics.begin(), trial.metrics.end(), has_name);
    values.push_back(found == trial.metrics.end() ? NAN : found->second);
  }
  return values;
}

}  // namespace troupe::sweep
