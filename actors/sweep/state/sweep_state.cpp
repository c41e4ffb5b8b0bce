#include "actors/sweep/state/sweep_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "actors/sweep/state/choices.h"

namespace troupe::sweep {
namespace {

constexpr double kNone = std::numeric_limits<double>::quiet_NaN();
constexpr std::uint32_t kHopeless = 5;     // trials that fail before any has succeeded
constexpr std::uint32_t kMostLosses = 10;  // of one trial with its process: then it is at fault itself
constexpr std::size_t kMostNames = 256;

// A value that is no number is worse than any other.
double judged(double loss) { return std::isnan(loss) ? HUGE_VAL : loss; }

}  // namespace

const char* to_string(Standing standing) {
  constexpr const char* kNames[] = {"running", "waiting", "paused", "complete", "stopped", "failed"};
  return kNames[static_cast<int>(standing)];
}

SweepState::SweepState(const Plan& plan)
    : plan_(plan), searcher_(make_searcher(plan)), rule_(make_rule(plan)), most_(plan.trials) {
  if (std::uint64_t places = plan.space.places(); places != 0 && (most_ == 0 || places < most_))
    most_ = places;
}
SweepState::~SweepState() = default;

std::optional<Record> SweepState::next() {
  if (!closed_.empty()) return {};
  Record out;
  out.kind = Record::Kind::start;
  if (!again_.empty()) {
    const TrialState& trial = trials_[again_.front() - 1];
    out.trial = trial.number;
    out.attempt = trial.attempt + 1;
    out.until = trial.until;
    out.at = trial.at;
    return out;
  }
  if (auto again = rule_->next()) {
    const TrialState& trial = trials_[again->trial - 1];
    out.trial = trial.number;
    out.attempt = trial.attempt + 1;
    out.until = again->until;
    out.at = trial.at;
    decided_ = true;
    return out;
  }
  auto number = static_cast<std::uint32_t>(trials_.size() + 1);
  bool was_last = most_ != 0 && number > most_;
  auto at = was_last || !rule_->wants_more() ? std::nullopt : searcher_->suggest(number);
  if (!at) {
    idle_ = true;
    return {};
  }
  out.trial = number;
  out.attempt = 1;
  out.at = plan_.space.settle(std::move(*at), !learns(plan_));
  out.until = rule_->begins(number);
  decided_ = true;
  return out;
}

SweepState::Judged SweepState::judge(std::uint32_t number, std::uint32_t attempt, std::int64_t step,
                                     Metrics metrics, double time) {
  if (number == 0 || number > trials_.size()) return {{}, Verdict::stop};
  TrialState& trial = trials_[number - 1];
  if (trial.attempt != attempt || trial.standing != Standing::running) return {{}, Verdict::stop};
  bool has_loss = std::any_of(metrics.begin(), metrics.end(),
                              [&](const auto& one) { return one.first == plan_.metric.name; });
  if (has_loss && step <= trial.step) return {{}, Verdict::go_on};
  Record out;
  out.kind = Record::Kind::report;
  out.trial = number;
  out.attempt = attempt;
  out.time = time;
  out.step = step;
  out.metrics = std::move(metrics);
  idle_ = false;
  out.verdict = report(out, {});
  return {std::move(out), trial.standing == Standing::running ? Verdict::go_on : Verdict::stop};
}

std::uint32_t SweepState::wanted() const {
  constexpr std::uint64_t kMany = 1'000'000;
  if (!closed_.empty()) return 0;
  if (idle_) return running_;
  std::uint64_t left = most_ == 0 ? kMany : most_ - std::min<std::uint64_t>(most_, trials_.size());
  return static_cast<std::uint32_t>(std::min(
      kMany, running_ + left + again_.size() + count(Standing::paused) + (trials_.empty() ? 1U : 0U)));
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
    case Record::Kind::plan:
      return;
  }
}

void SweepState::stand(TrialState& trial, Standing standing) {
  --counts_[static_cast<int>(trial.standing)];
  running_ -= trial.standing == Standing::running ? 1 : 0;
  trial.standing = standing;
  ++counts_[static_cast<int>(standing)];
  running_ += standing == Standing::running ? 1 : 0;
}

void SweepState::start(const Record& record) {
  bool was_decided = std::exchange(decided_, false);
  bool is_new = record.trial == trials_.size() + 1;
  if (record.trial == 0 || record.trial > trials_.size() + 1) return;
  if (is_new) {
    if (!was_decided) (void)rule_->begins(record.trial);
    TrialState trial;
    trial.number = record.trial;
    trial.best = trial.last = kNone;
    trial.began = record.time;
    trials_.push_back(std::move(trial));
    ++counts_[static_cast<int>(Standing::running)];
    ++running_;
    searcher_->began(record.trial, record.at);
  }
  TrialState& trial = trials_[record.trial - 1];
  if (trial.standing == Standing::paused && !was_decided) (void)rule_->next();
  std::erase(again_, record.trial);
  trial.at = record.at;
  trial.attempt = record.attempt;
  trial.until = record.until;
  trial.note.clear();
  if (!is_new) stand(trial, Standing::running);
}

Verdict SweepState::report(const Record& record, std::optional<Verdict> written) {
  if (record.trial == 0 || record.trial > trials_.size()) return Verdict::stop;
  TrialState& trial = trials_[record.trial - 1];
  double value = kNone;
  bool has_value = false;
  for (const auto& [name, number] : record.metrics) {
    if (name == plan_.metric.name) {
      value = number;
      has_value = true;
    }
    auto known = std::find(names_.begin(), names_.end(), name);
    if (known == names_.end() && names_.size() == kMostNames) continue;
    auto id = static_cast<std::uint16_t>(known - names_.begin());
    if (known == names_.end()) names_.push_back(name);
    auto slot = std::find_if(trial.metrics.begin(), trial.metrics.end(),
                             [&](const auto& one) { return one.first == id; });
    if (slot == trial.metrics.end())
      trial.metrics.emplace_back(id, number);
    else
      slot->second = number;
  }
  if (!has_value) return Verdict::go_on;
  trial.last = value;
  trial.step = record.step;
  double loss = plan_.metric.loss(value);
  if (std::isfinite(value) && (std::isnan(trial.best) || loss < plan_.metric.loss(trial.best))) {
    trial.best = value;
    const TrialState* leader = best();
    if (leader == nullptr || loss < plan_.metric.loss(leader->best)) best_ = trial.number;
  }
  Verdict verdict = rule_->reported(trial.number, record.step, judged(loss));
  if (written) verdict = *written;
  if (verdict != Verdict::go_on && trial.standing == Standing::running) {
    bool has_gone_all_the_way = plan_.stopping.max > 0 && record.step >= plan_.stopping.max;
    stand(trial, verdict == Verdict::pause ? Standing::paused
                 : has_gone_all_the_way    ? Standing::complete
                                           : Standing::stopped);
    trial.took = record.time - trial.began;
    searcher_->ended(trial.number, std::isnan(trial.best) ? kNone : plan_.metric.loss(trial.best));
  }
  if (plan_.metric.target && loss <= plan_.metric.loss(*plan_.metric.target))
    closed_ = plan_.metric.name + " has reached its target, " + show_number(*plan_.metric.target);
  return verdict;
}

void SweepState::find_best() {
  best_ = 0;
  for (const TrialState& trial : trials_) {
    if (trial.standing == Standing::failed || std::isnan(trial.best)) continue;
    if (best_ == 0 || plan_.metric.loss(trial.best) < plan_.metric.loss(best()->best)) best_ = trial.number;
  }
}

void SweepState::end(const Record& record) {
  if (record.trial == 0 || record.trial > trials_.size()) return;
  TrialState& trial = trials_[record.trial - 1];
  if (trial.attempt != record.attempt || trial.standing != Standing::running) return;
  trial.took = record.time - trial.began;
  trial.note = record.note;
  Ending ending = record.ending;
  if (ending == Ending::complete && std::isnan(trial.best) && !plan_.metric.name.empty()) {
    ending = Ending::failed;
    trial.note = trial.step > 0 ? fmt::format("the trial never reported a finite {}", plan_.metric.name)
                                : fmt::format("the trial finished without reporting {}", plan_.metric.name);
    std::string others;
    for (std::size_t i = 0; i < trial.metrics.size() && i < 5 && trial.step == 0; ++i)
      others += (i == 0 ? "; it reported " : ", ") + names_[trial.metrics[i].first];
    trial.note += others;
    if (!record.note.empty()) trial.note += ":\n" + record.note;
  }
  if (ending == Ending::complete) {
    trial.note.clear();
    stand(trial, Standing::complete);
    rule_->ended(trial.number);
    searcher_->ended(trial.number, plan_.metric.name.empty() ? 0 : plan_.metric.loss(trial.best));
    return;
  }
  bool again = ending == Ending::interrupted ? true
               : ending == Ending::lost      ? ++trial.losses < kMostLosses
                                             : ++trial.failures <= static_cast<std::uint32_t>(plan_.retries);
  if (again) {
    stand(trial, Standing::waiting);
    again_.push_back(trial.number);
    return;
  }
  stand(trial, Standing::failed);
  if (best_ == trial.number) find_best();
  rule_->failed(trial.number);
  searcher_->ended(trial.number, kNone);
  if (count(Standing::failed) == kHopeless && trials_.size() - running_ - again_.size() == kHopeless)
    closed_ = "the first " + std::to_string(kHopeless) + " trials have all failed";
}

}  // namespace troupe::sweep
