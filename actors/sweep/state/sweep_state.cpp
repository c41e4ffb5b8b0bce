#include "actors/sweep/state/sweep_state.h"

#include <algorithm>
#include <cmath>

#include "actors/sweep/state/choices.h"

namespace troupe::sweep {

SweepState::SweepState(const Plan& plan)
    : plan_(plan), proposer_(plan), rule_(make_rule(plan)), run_cap_(plan.trials) {
  if (plan.pbt) population_.emplace(plan, *plan.pbt);
  // Version 1 ran a single round of Hyperband, and its journals must replay in the same way.
  if (plan.version >= 2) rule_->set_trial_limit(max_trials());
}

std::uint64_t SweepState::max_trials() const {
  if (plan_.space.places() == 0) return run_cap_;
  std::uint64_t points = plan_.point_of(static_cast<std::uint32_t>(trials_.size())) + proposer_.untried();
  std::uint64_t grid = std::min(points, UINT64_MAX / plan_.repeats.size()) * plan_.repeats.size();
  return run_cap_ == 0 ? grid : std::min<std::uint64_t>(grid, run_cap_);
}

Record SweepState::restart(std::uint32_t trial, std::int64_t until) const {
  Record out;
  out.kind = Record::Kind::start;
  out.trial = trial;
  out.attempt = trial > trials_.size() ? 1 : trials_[trial - 1].attempt + 1;
  out.until = until;
  if (trial <= trials_.size()) out.at = trials_[trial - 1].at;
  return out;
}

bool SweepState::has_proof_of_health() const {
  if (has_result_ || first_wave_ == 0) return true;
  return std::any_of(trials_.begin(), trials_.begin() + first_wave_, [](const TrialState& trial) {
    return trial.status == TrialStatus::running && trial.has_metric;
  });
}

std::optional<Record> SweepState::next() {
  if (!closed_.empty()) return {};
  if (!again_.empty()) return restart(again_.front(), trials_[again_.front() - 1].until);
  if (auto again = rule_->next()) {
    decided_ = true;
    return restart(again->trial, again->until);
  }
  std::optional<Record> record = next_new_trial();
  idle_ = !record;
  return record;
}

std::optional<Record> SweepState::next_new_trial() {
  if (!has_proof_of_health()) return {};
  if (population_) return next_in_population(*population_);
  auto number = static_cast<std::uint32_t>(trials_.size() + 1);
  if ((run_cap_ != 0 && number > run_cap_) || !rule_->wants_more()) return {};
  std::optional<Point> at =
      plan_.repeat_of(number) > 0 ? trials_.back().at : proposer_.propose(plan_.point_of(number));
  if (!at) return {};
  Record out = restart(number, rule_->begins(number));
  out.at = std::move(*at);
  decided_ = true;
  return out;
}

std::optional<Record> SweepState::next_in_population(const Population& population) {
  if (population.pending().empty()) return {};
  const Population::Start& start = population.pending().front();
  if (start.trial != 0) return restart(start.trial, population.until());
  Record out = restart(static_cast<std::uint32_t>(trials_.size() + 1), population.until());
  out.parent = start.parent;
  out.at = start.parent != 0 ? start.at : proposer_.propose(out.trial).value_or(Point());
  return out;
}

std::uint32_t SweepState::wanted() const {
  constexpr std::uint64_t kMany = 1'000'000;
  if (!closed_.empty()) return 0;
  if (idle_) return running();
  std::uint64_t startable = again_.size();
  if (population_) {
    startable += population_->pending().size();
  } else {
    bool is_unlimited = run_cap_ == 0 && plan_.space.places() == 0;
    startable += is_unlimited ? kMany : max_trials() - std::min<std::uint64_t>(max_trials(), trials_.size());
    startable += count(TrialStatus::paused);
  }
  return static_cast<std::uint32_t>(std::min(kMany, running() + startable));
}

std::string SweepState::end_reason() const {
  if (rule_->wants_more() || (max_trials() != 0 && trials_.size() >= max_trials())) return kDone;
  return "Hyperband finished one round of brackets; set run_cap or --trials to run more rounds";
}

Progress SweepState::progress(std::uint32_t trial) const {
  auto history = histories_.find(trial);
  return history == histories_.end() ? Progress() : history->second.progress;
}

void SweepState::apply(const Record& record) {
  idle_ = false;
  switch (record.kind) {
    case Record::Kind::start:
      return start(record);
    case Record::Kind::report:
      return (void)report(record, record.verdict);
    case Record::Kind::end:
      return end(record);
    case Record::Kind::close:
      closed_ = record.note.empty() ? "closed" : record.note;
      return;
    case Record::Kind::prior:
      return add_prior(record);
    case Record::Kind::reopen:
      return reopen(record);
    case Record::Kind::code:
      return code_.add(record.files);
    case Record::Kind::sharing:
      sharing_ = record.note;
      return;
    case Record::Kind::plan:
      return;
  }
}

void SweepState::stand(TrialState& trial, TrialStatus status) {
  --counts_[static_cast<int>(trial.status)];
  trial.status = status;
  ++counts_[static_cast<int>(status)];
}

void SweepState::add_trial(const Record& record) {
  TrialState trial;
  trial.number = record.trial;
  trial.began = record.time;
  if (record.parent != 0) {
    Progress inherited = progress(record.parent);
    trial.parent = record.parent;
    trial.step = inherited.checkpoint.step;
    trial.inherited_steps = trial.step;
    histories_[record.trial].progress = inherited;
  }
  trials_.push_back(std::move(trial));
  ++counts_[static_cast<int>(TrialStatus::running)];
  if (plan_.repeat_of(record.trial) == 0) proposer_.began(plan_.point_of(record.trial), record.at);
}

void SweepState::start(const Record& record) {
  bool was_decided = std::exchange(decided_, false);
  if (record.trial == 0 || record.trial > trials_.size() + 1) return;
  if (record.trial > trials_.size()) {
    if (!was_decided) (void)rule_->begins(record.trial);
    add_trial(record);
  }
  TrialState& trial = trials_[record.trial - 1];
  if (trial.status == TrialStatus::paused && !was_decided) (void)rule_->next();
  TrialHistory& history = histories_[record.trial];
  history.start_attempt();
  // The values of a failed attempt count again only if this one continues from them. Version 1 journals lack
  // the reports that a retry repeated.
  if (std::exchange(history.has_failed, false) && plan_.version >= 2) {
    trial.has_metric = false;
    trial.best = NAN;
    trial.last = NAN;
    trial.recent = NAN;
  }
  if (population_) {
    if (trial.status != TrialStatus::waiting) population_->started();
    history.progress.last = history.progress.checkpoint;  // The controller restores that checkpoint.
  }
  std::erase(again_, record.trial);
  trial.at = record.at;
  trial.attempt = record.attempt;
  trial.code = code_.version;
  trial.until = record.until;
  trial.note.clear();
  stand(trial, TrialStatus::running);
}

// With several objectives, the record's metric is a Pareto rank rather than a value.
void SweepState::add_prior(const Record& record) {
  double value = record.metrics.empty() ? NAN : record.metrics.front().second;
  proposer_.add_prior(record.at, plan_.other_metrics.empty() ? plan_.metric.loss(value) : value);
  rule_->set_trial_limit(max_trials());
}

void SweepState::reopen(const Record& record) {
  // Retrying failed trials does not undo a target or a time limit.
  bool was_hopeless = first_wave_ != 0 && !has_result_;
  if (!closed_.empty() && closed_ != kDone && !was_hopeless)
    run_cap_ = static_cast<std::uint32_t>(trials_.size());
  closed_.clear();
  target_trial_ = 0;
  early_failures_ = 0;
  first_wave_ = 0;
  if (record.max_trials != 0) {
    run_cap_ = record.max_trials;
    rule_->set_trial_limit(max_trials());
  }
  for (TrialState& trial : trials_) {
    if (!record.retries_failed ||
        (trial.status != TrialStatus::failed && trial.status != TrialStatus::timed_out))
      continue;
    trial.failures = 0;
    trial.losses = 0;
    // Its bracket has moved on, so it runs to the end.
    if (plan_.stopping.kind == Stopping::Kind::hyperband) trial.until = plan_.max_steps();
    rank(trial, NAN);
    stand(trial, TrialStatus::waiting);
    again_.push_back(trial.number);
  }
}

}  // namespace troupe::sweep
