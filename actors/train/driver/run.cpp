#include "actors/train/driver/run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "actors/support/named_values.h"
#include "actors/train/driver/checkpoint_manager.h"
#include "actors/train/driver/preemption_notice.h"
#include "actors/train/driver/rank_group.h"
#include "actors/train/driver/recovery.h"
#include "actors/train/driver/run_alerts.h"
#include "actors/train/driver/site_exchange.h"
#include "actors/train/driver/status_publisher.h"
#include "actors/train/policy/schedule.h"
#include "actors/train/policy/straggler_detector.h"
#include "actors/train/policy/training_loop.h"
#include "actors/train/report/announce.h"
#include "actors/train/report/metrics_log.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kStepRangeMs = 500;  // The ranks report to the driver at this interval.
constexpr auto kRecoveryDelay = 100ms;
constexpr int kMaxRollbacks = 10;
constexpr auto kExitTimeout = 60s;  // The process exits when the preemption handler returns.
constexpr int kFinalSaveAttempts = 3;
constexpr auto kSaveRetryDelay = 1s;
constexpr std::uint64_t kMaxScheduledSteps = 1000;  // The learning rates that one call carries.

TrainingLoop::Time now() {
  auto time = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

// Returns the steps that the ranks have reported, with the model's values averaged over the ranks.
std::vector<StepMetrics> merge_steps(const std::vector<Report>& reports) {
  struct Mean {
    double sum = 0, count = 0;
  };
  struct Merging {
    const StepMetrics* first = nullptr;
    std::map<std::string, Mean> means;
    std::map<std::string, double> sums;
    std::uint64_t peak_memory = 0;
  };
  std::map<std::uint64_t, Merging> by_step;
  for (const Report& report : reports) {
    for (const StepMetrics& step : report.steps) {
      Merging& merging = by_step[step.step];
      if (merging.first == nullptr) merging.first = &step;
      for (const auto& [name, value] : step.values) {
        merging.means[name].sum += value;
        ++merging.means[name].count;
      }
      for (const auto& [name, value] : step.sums) merging.sums[name] += value;
      merging.peak_memory = std::max(merging.peak_memory, step.peak_memory);
    }
  }
  std::vector<StepMetrics> merged;
  for (const auto& [number, merging] : by_step) {
    StepMetrics& step = merged.emplace_back(*merging.first);
    step.values.clear();
    for (const auto& [name, mean] : merging.means) step.values.emplace_back(name, mean.sum / mean.count);
    step.sums.assign(merging.sums.begin(), merging.sums.end());
    step.peak_memory = merging.peak_memory;
  }
  return merged;
}

class Run {
 public:
  Run(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks);
  ~Run() {
    notice_->is_over = notice_->may_exit = true;
    raise_alarm("slow_rank", "");
    raise_alarm("checkpoint_failed", "");
  }
  Outcome go();

 private:
  // The methods that return bool return false if a rank was lost.
  void form();
  void train();
  bool end_step_range(bool tolerates_write_error);
  bool finish_checkpoint();
  void record_steps(const std::vector<Report>& reports);
  void failed(const std::string& problem);
  void roll_back(const Report& report);
  std::vector<double> scheduled_rates(std::uint64_t until) const;
  std::uint64_t begin_checkpoint();
  bool is_saved() const { return checkpoint_manager_.saved_step() == loop_.step(); }
  bool save();
  void yield_resources();
  bool copy_to_peers();
  void replace_straggler();
  template <class Work>
  void charge(const char* cause, Work work);
  bool needs_average() const;
  void average();
  bool needs_evaluation() const;
  bool evaluate();
  void report();
  void note();
  void show();
  bool finish(Outcome& out);

  Settings settings_;
  const detail::Callbacks& callbacks_;
  CheckpointManager checkpoint_manager_;  // It comes first, to fail before the ranks wait for resources.
  MetricsLog log_;
  TrainingLoop loop_;
  StatusPublisher status_publisher_;
  RunAlerts alerts_;
  RankGroup rank_group_;
  PeerCheckpoints peers_;
  Recovery recovery_;
  Progress progress_;
  int rollbacks_ = 0;
  std::shared_ptr<PreemptionNotice> notice_ = std::make_shared<PreemptionNotice>();
  std::uint64_t first_step_ = 0, rolled_back_at_ = 0;
  std::uint64_t last_logged_step_ = 0;  // It is ahead of the loop if the last call of the ranks failed.
  std::optional<std::uint64_t> evaluated_step_, averaged_step_;
  std::optional<SiteExchange> exchange_;
  StragglerDetector straggler_detector_;
  std::optional<std::size_t> slow_rank_;
  TrainingLoop::Time slow_since_ = 0;
  Cursor cursor_;         // After the last complete step range.
  bool is_sound_ = true;  // Whether the last batch was trained on.
  bool is_formed_ = false, has_begun_ = false, is_shown_ = true, must_leave_ = false,
       has_announced_skip_ = false;
};

Run::Run(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks)
    : settings_(settings),
      callbacks_(callbacks),
      checkpoint_manager_(settings, callbacks.lr_schedule != nullptr),
      log_(settings),
      loop_(settings, now()),
      status_publisher_(settings),
      alerts_(settings_),
      rank_group_(recipe, settings),
      peers_(rank_group_),
      recovery_(settings_, rank_group_, checkpoint_manager_, peers_) {
  if (!checkpoint_manager_.has_directory()) return;
  if (settings.local_sgd) exchange_.emplace(settings);
  on_preempt([notice = notice_](std::chrono::milliseconds left) { notice->wait(left); });
}

// Runs `work`, and counts its duration as time lost to that cause.
template <class Work>
void Run::charge(const char* cause, Work work) {
  TrainingLoop::Time start = now();
  work();
  status_publisher_.add_lost_time(cause, static_cast<double>(now() - start) / 1000);
}

void Run::failed(const std::string& problem) {
  is_formed_ = false;
  notice_->may_exit = true;
  if (checkpoint_manager_.has_unfinished()) loop_.abandoned_checkpoint();
  checkpoint_manager_.abandon_unfinished();
  if (!loop_.failed())
    throw_failure(Error(ErrorKind::unavailable,
                        fmt::format("training failed repeatedly without making progress: {}", problem)));
  announce("training is recovering from a failure: " + problem);
  status_publisher_.set_state("recovering");
  std::this_thread::sleep_for(kRecoveryDelay);
}

void Run::form() {
  std::string problem = rank_group_.form();
  std::optional<Cursor> cursor = problem.empty() ? recovery_.restore(problem) : std::nullopt;
  if (!cursor) return failed(problem);
  log_.set_job_id(rank_group_.job_id());
  if (!has_begun_ && !checkpoint_manager_.saved_step()) log_.start_new_run();
  log_.continue_after(cursor->step);
  status_publisher_.formed(rank_group_.job_id(), rank_group_.samples(), cursor->step);
  alerts_.reached(cursor->step, 0);
  cursor_ = *cursor;
  slow_rank_.reset();
  std::uint64_t last_step = std::max(loop_.step(), std::exchange(last_logged_step_, 0));
  if (cursor->step < last_step) {
    announce(fmt::format("training rolled back from step {} to {}", last_step, cursor->step));
    evaluated_step_.reset();
  }
  progress_.step = notice_->step = cursor->step;
  progress_.loss = cursor->loss;
  progress_.skipped_batches = cursor->skipped_batches;
  notice_->saved_step = checkpoint_manager_.saved_step().value_or(0);
  loop_.formed(cursor->step, rank_group_.samples(), cursor->position, cursor->skipped_batches);
  if (!has_begun_ && exchange_) exchange_->check_is_same_run(checkpoint_manager_.saved_step());
  if (!std::exchange(has_begun_, true)) first_step_ = cursor->step;
  averaged_step_.reset();
  if (is_saved()) loop_.has_checkpoint(now());
  if (!loop_.is_over()) checkpoint_manager_.expect_writable();
  is_formed_ = true;
}

void Run::record_steps(const std::vector<Report>& reports) {
  for (const Report& report : reports) {
    progress_.skipped_batches = std::max(progress_.skipped_batches, report.cursor.skipped_batches);
    if (!report.first_skipped || std::exchange(has_announced_skip_, true)) continue;
    constexpr std::size_t kMaxListed = 64;
    std::vector<std::uint64_t> samples = detail::part_of_batch(*report.first_skipped, 0, 1).samples;
    samples.resize(std::min(samples.size(), kMaxListed));
    announce(
        fmt::format("training skipped a batch after step {}, because its loss or gradient was NaN or "
                    "infinite; its samples are {}{}",
                    report.first_skipped->step, fmt::join(samples, ", "),
                    report.first_skipped->size > kMaxListed ? " and more" : ""));
  }
  std::vector<StepMetrics> steps = merge_steps(reports);
  if (steps.empty()) return;
  log_.add_steps(steps, progress_.skipped_batches);
  status_publisher_.add_steps(steps, reports.size());
  alerts_.reached(steps.back().step, steps.back().seconds);
  progress_.last_step = steps.back();
  last_logged_step_ = steps.back().step;
  for (const StepMetrics& step : steps) {
    progress_.samples += step.samples;
    if (callbacks_.on_step) callbacks_.on_step(step);
  }
}

bool Run::end_step_range(bool tolerates_write_error) {
  std::string problem;
  TrainingLoop::Time start = now();
  std::vector<Report> reports = rank_group_.end_training(problem);
  if (!problem.empty())
    status_publisher_.add_lost_time("failures", static_cast<double>(now() - start) / 1000);
  alerts_.check_reports(reports, loop_.step(), problem.empty());
  record_steps(reports);
  TrainingLoop::Time held_up = 0;
  for (Report& report : reports) {
    for (WrittenPart& part : report.written) checkpoint_manager_.add(std::move(part));
    held_up = std::max(held_up, report.checkpoint_stall_ms);
    must_leave_ |= report.must_leave;
    if (report.needs_rollback) roll_back(report);
  }
  // A checkpoint was taken before the steps, so a failure among them does not spoil it.
  if (checkpoint_manager_.commit(!tolerates_write_error)) loop_.saved();
  if (auto saved = checkpoint_manager_.saved_step()) status_publisher_.add_checkpoint(*saved);
  if (held_up > 0) status_publisher_.add_lost_time("checkpoints", static_cast<double>(held_up) / 1000);
  notice_->saved_step = checkpoint_manager_.saved_step().value_or(0);
  if (!problem.empty()) {
    failed(problem);
    return false;
  }
  rank_group_.drop_copy();
  is_sound_ = reports.front().is_sound;
  cursor_ = reports.front().cursor;
  progress_.loss = reports.front().cursor.loss;
  progress_.step = notice_->step = reports.front().cursor.step;
  rank_group_.source_rule().min_step = progress_.step;
  if (progress_.step > rolled_back_at_) rollbacks_ = 0;
  loop_.reached(progress_.step, held_up);
  alerts_.check_checkpoint(checkpoint_manager_.saved_step().value_or(0), progress_.step,
                           loop_.checkpoint_interval(now()));
  return true;
}

void Run::roll_back(const Report& report) {
  if (!recovery_.is_rolling_back() && ++rollbacks_ >= kMaxRollbacks)
    throw_failure(
        Error(ErrorKind::unavailable,
              fmt::format(
                  "training rolled back {} times because {}; try a lower learning rate or gradient clipping",
                  kMaxRollbacks, report.problem)));
  recovery_.roll_back(report.cursor);
  rolled_back_at_ = std::max(rolled_back_at_, report.cursor.step);
}

std::uint64_t Run::begin_checkpoint() {
  return checkpoint_manager_.begin(rank_group_.samples(),
                                   evaluated_step_ == loop_.step() ? progress_.evaluation : Metrics());
}

// Waits for the checkpoint that is being written, if any. The step timeout does not apply.
bool Run::finish_checkpoint() {
  if (!checkpoint_manager_.has_unfinished()) return true;
  rank_group_.begin_training({loop_.step(), loop_.steps(), 0, 0, true});
  return end_step_range(false);
}

// Compares the replicas, and returns when the current step has a checkpoint or the attempt has failed.
bool Run::save() {
  bool writes = checkpoint_manager_.has_directory() && !is_saved();
  rank_group_.begin_training({loop_.step(), loop_.steps(), 0, writes ? begin_checkpoint() : 0, true});
  if (!end_step_range(true)) return false;
  if (is_saved()) loop_.has_checkpoint(now());
  return true;
}

std::string describe_straggler(const Straggler& slow, const RankView& rank) {
  return fmt::format(
      "rank {} on {} (process {}) is a straggler: it takes {:.1f} times as long as the other ranks",
      slow.rank, rank.node, rank.pid, slow.times);
}

void Run::note() {
  progress_.steps = loop_.is_over() ? loop_.step() : loop_.steps();
  progress_.ranks = rank_group_.views();
  std::vector<double> seconds;
  for (const RankView& rank : progress_.ranks) seconds.push_back(rank.per_sample);
  // The ranks of a divided model wait for each other within a pass, so their times reveal no straggler.
  auto slow = settings_.parallel.divides_model() ? std::nullopt : straggler_detector_.observe(seconds);
  progress_.slow = slow ? describe_straggler(*slow, progress_.ranks[slow->rank]) : std::string();
  raise_alarm("slow_rank", progress_.slow);
  std::optional<std::size_t> slow_rank = slow ? std::optional(slow->rank) : std::nullopt;
  if (std::exchange(slow_rank_, slow_rank) != slow_rank) slow_since_ = now();
  status_publisher_.update(progress_);
  is_shown_ = false;
}

void Run::show() {
  if (!std::exchange(is_shown_, true) && callbacks_.on_progress) callbacks_.on_progress(progress_);
}

std::vector<double> Run::scheduled_rates(std::uint64_t until) const {
  std::vector<double> rates;
  for (std::uint64_t step = loop_.step(); step < until; ++step)
    rates.push_back(checked_rate(callbacks_.lr_schedule(step, loop_.steps()), step));
  return rates;
}

void Run::train() {
  std::uint64_t interval = settings_.checkpoint_every_steps.value_or(0);
  if (interval > 0 && loop_.step() % interval == 0 && is_sound_ && !finish_checkpoint()) return;
  TrainingLoop::StepRange range = loop_.next(now(), is_sound_);
  notice_->may_exit = false;
  StepRequest request{range.until, loop_.steps(), kStepRangeMs, range.saves ? begin_checkpoint() : 0};
  request.dataset_size = rank_group_.samples();
  if (callbacks_.lr_schedule) {
    request.until = std::min(request.until, loop_.step() + kMaxScheduledSteps);
    request.learning_rates = scheduled_rates(request.until);
  }
  rank_group_.begin_training(request);
  show();
  if (!end_step_range(false)) return;
  note();
  if (loop_.is_over() || !copy_to_peers()) return;
  replace_straggler();
  // The ranks that write a checkpoint may not all be in the next group.
  if (is_formed_ && rank_group_.has_more() && finish_checkpoint()) is_formed_ = false;
}

bool Run::copy_to_peers() {
  std::uint64_t interval = settings_.peer_checkpoint_every;
  if (interval == 0 || loop_.step() % interval != 0 || !is_sound_) return true;
  std::string problem;
  charge("peer checkpoints", [&] { peers_.save(cursor_, problem); });
  if (!problem.empty()) failed(problem);
  return problem.empty();
}

void Run::replace_straggler() {
  std::int64_t delay = settings_.replace_straggler_after_ms;
  if (!slow_rank_ || delay == 0 || now() - slow_since_ < delay) return rank_group_.cancel_replacement();
  if (!is_sound_ || !rank_group_.prepare_replacement(*slow_rank_)) return;
  charge("stragglers", [&] {
    if (!save()) return;
    rank_group_.replace_straggler(is_saved());
    straggler_detector_ = {};
    is_formed_ = false;
  });
}

bool Run::needs_average() const {
  return exchange_ && averaged_step_ != loop_.step() && exchange_->is_due(loop_.step());
}

// A site that returns to this step after a failure gets the same mean, because nothing is published twice.
void Run::average() {
  if (!finish_checkpoint()) return;
  std::string problem;
  if (!exchange_->has_published(loop_.step())) {
    auto parts = rank_group_.call_all(
        [&](const Handle<Rank>& rank, std::size_t) {
          return rank.call<&Rank::publish>(exchange_->own_directory());
        },
        problem);
    if (!problem.empty()) return failed(problem);
    exchange_->commit(loop_.step(), parts);
  }
  auto manifests = exchange_->wait_for_sites(loop_.step(), [&] { return notice_->is_given.load(); });
  if (manifests.empty()) return yield_resources();
  // The downloads can take longer than a collective operation may wait.
  rank_group_.call_all(
      [&](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::load_mean>(manifests); }, problem);
  if (!problem.empty()) return failed(problem);
  rank_group_.call_all([](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::share_mean>(); },
                       problem);
  if (!problem.empty()) return failed(problem);
  averaged_step_ = loop_.step();
  checkpoint_manager_.forget_saved_step();
  peers_.discard();
  save();
}

bool Run::needs_evaluation() const {
  return evaluated_step_ != loop_.step() &&
         (loop_.reports() || (loop_.evaluates() && (loop_.step() > 0 || settings_.evaluates_at_start)));
}

bool Run::evaluate() {
  std::string problem;
  auto reports = rank_group_.call_all(
      [](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::evaluate>(); }, problem);
  if (!problem.empty()) {
    failed(problem);
    return false;
  }
  progress_.evaluation = std::move(reports.front().evaluation);
  progress_.evaluated = loop_.step();
  evaluated_step_ = loop_.step();
  log_.add_evaluation(loop_.step(), progress_.evaluation);
  if (callbacks_.on_evaluation) callbacks_.on_evaluation(loop_.step(), progress_.evaluation);
  if (!checkpoint_manager_.improves(progress_.evaluation)) return true;
  if (!save()) {
    evaluated_step_.reset();
    return false;
  }
  if (is_saved())
    checkpoint_manager_.keep_as_best(progress_.evaluation);
  else
    announce(fmt::format("step {} has the best {} so far, but it is not kept, because its checkpoint failed",
                         loop_.step(), settings_.best_metric));
  return true;
}

void Run::report() {
  Metrics values = progress_.evaluation;
  if (find_named(values, "loss") == nullptr) values.emplace(values.begin(), "loss", progress_.loss);
  loop_.reported(callbacks_.on_report(static_cast<std::int64_t>(loop_.step()), values));
}

// Saves the work, and then lets the preempted driver or ranks exit.
void Run::yield_resources() {
  if (!save()) return;
  notice_->may_exit = true;
  if (notice_->is_given) {
    status_publisher_.set_state("preempted");
    std::this_thread::sleep_for(kExitTimeout);
    throw_failure(Error(ErrorKind::cancelled, "training was preempted"));
  }
  must_leave_ = is_formed_ = false;
  rank_group_.release(is_saved());
}

bool Run::finish(Outcome& out) {
  for (int attempt = 1;; ++attempt) {
    if (!save()) return false;
    if (!checkpoint_manager_.has_directory() || is_saved() || attempt == kFinalSaveAttempts) break;
    std::this_thread::sleep_for(attempt * kSaveRetryDelay);
  }
  notice_->may_exit = true;
  bool is_lost = checkpoint_manager_.has_directory() && !is_saved();
  out = {loop_.step(), progress_.loss, progress_.evaluation, 0, {}, progress_.skipped_batches, first_step_};
  if (settings_.returns_parameters) {
    std::string problem;
    auto copy = DriverCopy::take(rank_group_.ranks(), rank_group_.tensors(), rank_group_.source_rule(),
                                 DriverCopy::Contents::state_dict, problem);
    if (!copy) {
      failed(problem);
      return false;
    }
    out.parameters = std::move(*copy).to_parameters();
  }
  for (const RankView& rank : rank_group_.views()) out.restarts += rank.incarnation - 1;
  note();
  show();
  if (out.skipped_batches > 0)
    announce(fmt::format("training skipped {} batches in {} steps", out.skipped_batches, out.step));
  if (!is_lost) {
    status_publisher_.set_state("succeeded");
    return true;
  }
  Error error(
      ErrorKind::unavailable,
      fmt::format("training finished after {} steps, but the final checkpoint could not be written to {}: {}",
                  out.step, settings_.folder, checkpoint_manager_.last_error()));
  throw CheckpointError(error, std::move(out));
}

Outcome Run::go() {
  Outcome out;
  for (bool is_done = false; !is_done;) {
    if (!is_formed_)
      charge(has_begun_ ? "recovery" : "startup", [&] { form(); });
    else if ((must_leave_ || notice_->is_given) && !loop_.is_over())
      charge("preemption", [&] { yield_resources(); });
    else if (needs_average())
      charge("local SGD", [&] { average(); });
    else if (needs_evaluation())
      charge("evaluation", [&] { evaluate(); });
    else if (loop_.reports())
      report();
    else if (!loop_.is_over())
      train();
    else
      is_done = finish(out);
  }
  return out;
}

}  // namespace

Outcome run(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks) {
  return Run(recipe, settings, callbacks).go();
}

}  // namespace troupe::train
