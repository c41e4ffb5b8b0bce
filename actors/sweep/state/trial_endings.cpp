// The part of SweepState that decides the state in which an attempt ends.
#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {
namespace {

constexpr std::uint32_t kMaxEarlyFailures = 5;
constexpr std::uint32_t kMaxLosses = 10;  // A trial that is lost this often probably kills its own process.

}  // namespace

// Returns the reason why a trial that exited normally has no result, or an empty string.
std::string SweepState::missing_objective(const TrialState& trial) const {
  std::string missing = trial.has_metric ? "" : plan_.metric.name;
  for (const Metric& metric : plan_.other_metrics) {
    auto has_name = [&](const auto& one) { return names_[one.first] == metric.name; };
    if (missing.empty() && std::none_of(trial.metrics.begin(), trial.metrics.end(), has_name))
      missing = metric.name;
  }
  if (missing.empty()) return {};
  std::string reason = "the trial finished without reporting " + missing;
  for (std::size_t i = 0; i < trial.metrics.size() && i < 8; ++i)
    reason += (i == 0 ? "; it reported " : ", ") + names_[trial.metrics[i].first];
  if (!plan_.command.empty()) reason += "; for another output format, set troupe.metric_pattern";
  return reason;
}

void SweepState::end(const Record& record) {
  last_replaced_.clear();
  if (record.trial == 0 || record.trial > trials_.size()) return;
  TrialState& trial = trials_[record.trial - 1];
  if (trial.attempt != record.attempt) return;
  // It crashed while it saved its checkpoint. The stopping rule has it already, and may give it another
  // attempt.
  if (trial.status == TrialStatus::paused && record.ending == Ending::failed) {
    trial.note = record.note;
    rank(trial, NAN);
  }
  if (trial.status != TrialStatus::running) return;
  const TrialHistory& history = histories_[trial.number];
  bool is_finishing = history.is_finishing;
  trial.took = record.time - trial.began;
  trial.note = record.note;
  if (record.ending != Ending::complete && record.ending != Ending::stopped)
    return retry_or_fail(trial, record.ending);
  if (std::string missing = missing_objective(trial); record.ending == Ending::complete && !missing.empty()) {
    trial.note = missing + (record.note.empty() ? "" : ":\n" + record.note);
    return retry_or_fail(trial, Ending::failed);
  }
  bool has_all_steps = plan_.max_steps() > 0 && trial.step >= plan_.max_steps();
  if (record.ending == Ending::complete) trial.note.clear();
  if (population_ && is_finishing && !has_all_steps) {
    conclude(trial, TrialStatus::paused);
  } else if (record.ending == Ending::stopped && !has_all_steps) {
    rule_->failed(trial.number);
    conclude(trial, TrialStatus::stopped);
  } else {
    if (!is_finishing) full_length_ = trial.step;
    rule_->ended(trial.number);
    conclude(trial, TrialStatus::complete);
  }
  notify_population(trial);
}

void SweepState::retry_or_fail(TrialState& trial, Ending ending) {
  bool retries = ending == Ending::interrupted;
  if (ending == Ending::lost) retries = ++trial.losses < kMaxLosses;
  if (ending == Ending::failed || ending == Ending::timed_out) {
    retries = ++trial.failures <= static_cast<std::uint32_t>(plan_.retries);
    histories_[trial.number].has_failed = true;
    rank(trial, NAN);
  }
  if (retries) {
    stand(trial, TrialStatus::waiting);
    again_.push_back(trial.number);
    return;
  }
  rule_->failed(trial.number);
  conclude(trial, ending == Ending::timed_out ? TrialStatus::timed_out : TrialStatus::failed);
  notify_population(trial);
  if (has_result_ || (plan_.is_tuner && run_cap_ != 0)) return;  // As in Ray Tune, all its samples run.
  bool ends_point = !plan_.has_repeats() || repeats(trial).have_ended;
  if (ends_point && ++early_failures_ == kMaxEarlyFailures)
    first_wave_ = static_cast<std::uint32_t>(trials_.size());
  if (first_wave_ != 0 && running() == 0 && again_.empty() && closed_.empty())
    closed_ = fmt::format("the first {} {} have all failed", kMaxEarlyFailures,
                          plan_.has_repeats() ? "points" : "trials");
}

void SweepState::conclude(TrialState& trial, TrialStatus status) {
  bool may_diverge = status != TrialStatus::failed && (status != TrialStatus::paused || population_);
  if (may_diverge && trial.has_metric && !std::isfinite(trial.last)) {
    status = TrialStatus::diverged;
    trial.note = fmt::format("{} was {} at step {}", plan_.metric.name, show_number(trial.last), trial.step);
  } else if (status == TrialStatus::complete && !plan_.other_metrics.empty()) {
    std::vector<double> values = objectives(trial);
    for (std::size_t i = 1; i < values.size(); ++i) {
      if (std::isfinite(values[i])) continue;
      status = TrialStatus::diverged;
      trial.note = fmt::format("{} was {}", plan_.other_metrics[i - 1].name, show_number(values[i]));
    }
  }
  stand(trial, status);
  if (plan_.has_repeats()) resume_stopped_repeats(trial);
  bool is_void = status == TrialStatus::failed || status == TrialStatus::diverged;
  rank(trial, is_void ? NAN : ranking_value(trial));
  has_result_ = has_result_ ||
                (status != TrialStatus::failed && (status != TrialStatus::timed_out || trial.has_metric));
  if (plan_.has_repeats()) {
    for (const TrialState& repeat : repeats(trial).trials) rank(trials_[repeat.number - 1], trial.value);
  }
  if ((plan_.ranks_by_last || plan_.has_repeats()) && has_ended(status) && !std::isnan(trial.value))
    check_target(trial, trial.value);
  count_source(trial);
  notify_searcher(trial);
  if (status == TrialStatus::paused) {
    TrialHistory& history = histories_[trial.number];
    history.progress.checkpoint = history.progress.last;
    history.final_step = 0;
  } else if (status != TrialStatus::failed && status != TrialStatus::timed_out) {
    histories_.erase(trial.number);
    if (std::isnan(trial.value)) return;
    Ranked ranked(plan_.metric.loss(trial.value), trial.number);
    open_ranking_.erase(ranked);
    final_best_ = std::min(ranked, final_best_.value_or(ranked));
  }
}

// A point that early stopping has not rejected needs the results of all its repeats.
void SweepState::resume_stopped_repeats(const TrialState& trial) {
  Repeats point = repeats(trial);
  auto may_complete = [](const TrialState& one) {
    return one.status == TrialStatus::complete || (one.status == TrialStatus::stopped && !one.is_exempt);
  };
  if (plan_.stopping.kind == Stopping::Kind::none || !closed_.empty() || !point.have_ended ||
      point.is_outvoted || !std::ranges::all_of(point.trials, may_complete))
    return;
  for (const TrialState& one : point.trials) {
    if (one.status != TrialStatus::stopped) continue;
    trials_[one.number - 1].is_exempt = true;
    stand(trials_[one.number - 1], TrialStatus::waiting);
    again_.push_back(one.number);
  }
}

void SweepState::count_source(const TrialState& trial) {
  Source source = histories_[trial.number].source;
  // Version 1 did not record sources, so its reports look as if they were logged.
  if (std::isnan(trial.value) || (plan_.version < 2 && source == Source::logged)) return;
  std::uint32_t count = ++source_counts_[source];
  if (usual_source_ == Source::none || count > source_counts_[usual_source_]) usual_source_ = source;
}

void SweepState::notify_searcher(const TrialState& trial) {
  if (plan_.metric.name.empty())
    return proposer_.ended(trial.number, trial.status == TrialStatus::complete ? 0 : NAN);
  if (plan_.has_repeats()) {
    if (Repeats point = repeats(trial); point.have_ended)
      proposer_.ended(plan_.point_of(trial.number), plan_.metric.loss(point.estimate));
    return;
  }
  if (plan_.other_metrics.empty()) {
    double value = trial.value;
    if (trial.status == TrialStatus::failed && plan_.metric.impute != Metric::Impute::worst)
      value = plan_.metric.impute == Metric::Impute::best ? trial.best : trial.last;
    return proposer_.ended(trial.number, std::isfinite(value) ? plan_.metric.loss(value) : NAN);
  }
  if (trial.status != TrialStatus::complete) return proposer_.ended(trial.number, NAN);
  std::vector<double> losses = plan_.losses(objectives(trial));
  proposer_.measured(trial.number, losses);
  for (auto [number, pareto_rank] : pareto_.add(trial.number, std::move(losses)))
    proposer_.ended(number, pareto_rank);
}

void SweepState::notify_population(TrialState& trial) {
  if (!population_) return;
  if (trial.status == TrialStatus::paused) {
    last_replaced_ = population_->paused(trial.number, plan_.metric.loss(trial.recent), trial.at);
  } else {
    last_replaced_ = trial.status == TrialStatus::complete ? population_->completed() : population_->failed();
  }
  for (std::uint32_t number : last_replaced_) {
    trials_[number - 1].note = "replaced by a copy of a better trial";
    conclude(trials_[number - 1], TrialStatus::stopped);
  }
}

}  // namespace troupe::sweep
