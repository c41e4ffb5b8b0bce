#include "actors/train/driver/run.h"

#include <fmt/core.h>

#include <thread>

#include "actors/train/policy/schedule.h"
#include "actors/train/rank/call_result.h"
#include "actors/train/report/announce.h"
#include "troupe/gang.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

constexpr std::int64_t kStepRangeMs = 500;  // The ranks report to the driver at this interval.
constexpr std::chrono::milliseconds kRecoveryDelay{100};
constexpr std::uint64_t kMaxScheduledSteps = 1000;  // The learning rates that one call carries.

}  // namespace

TrainingRun::TrainingRun(const detail::Recipe& recipe, const Settings& settings,
                         const detail::Callbacks& callbacks)
    : settings_(settings),
      callbacks_(callbacks),
      checkpoint_manager_(settings, callbacks.lr_schedule != nullptr),
      tracker_{callbacks, MetricsLog(settings)},
      loop_(settings, steady_ms()),
      status_publisher_(settings),
      alerts_(settings_),
      rank_group_(recipe, settings),
      peers_(rank_group_),
      recovery_(settings_, callbacks_, rank_group_, checkpoint_manager_, peers_) {
  if (!checkpoint_manager_.has_directory()) return;
  if (settings.local_sgd) exchange_.emplace(settings);
  on_preempt([notice = notice_](std::chrono::milliseconds left) { notice->wait(left); });
}

TrainingRun::~TrainingRun() {
  notice_->is_over = notice_->may_exit = true;
  raise_alert("slow_rank", "");
  raise_alert("checkpoint_failed", "");
}

// Runs `work`, and counts its duration as time lost to that cause.
void TrainingRun::charge(const char* cause, const std::function<void()>& work) {
  TrainingLoop::Time start = steady_ms();
  work();
  status_publisher_.add_lost_time(cause, static_cast<double>(steady_ms() - start) / 1000);
}

void TrainingRun::failed(const std::string& problem) {
  is_formed_ = false;
  if (checkpoint_manager_.commit(false, true)) loop_.saved();
  notice_->may_exit = true;
  if (checkpoint_manager_.has_unfinished()) loop_.abandoned_checkpoint();
  checkpoint_manager_.abandon_unfinished();
  if (!loop_.failed()) throw_no_progress(problem);
  announce("training is recovering from a failure: " + problem);
  status_publisher_.set_state("recovering");
  std::this_thread::sleep_for(kRecoveryDelay);
}

void TrainingRun::form() {
  std::string problem = rank_group_.form(has_begun_ && !is_saved() && !recovery_.is_rolling_back());
  std::optional<Cursor> cursor = problem.empty() ? recovery_.restore(problem) : std::nullopt;
  if (!cursor) return failed(problem);
  tracker_.log.set_job_id(rank_group_.job_id());
  if (!has_begun_ && !checkpoint_manager_.saved_step()) tracker_.log.start_new_run();
  tracker_.log.continue_after(cursor->step);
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
  if (is_saved()) loop_.has_checkpoint(steady_ms());
  if (!loop_.is_over()) checkpoint_manager_.expect_writable();
  is_formed_ = true;
}

bool TrainingRun::end_step_range(bool tolerates_write_error, bool waits_for_checkpoint) {
  std::string problem;
  TrainingLoop::Time start = steady_ms();
  std::vector<Report> reports = rank_group_.end_training(problem);
  if (!problem.empty())
    status_publisher_.add_lost_time("failures", static_cast<double>(steady_ms() - start) / 1000);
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
  if (checkpoint_manager_.commit(!tolerates_write_error, waits_for_checkpoint || !problem.empty()))
    loop_.saved();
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
                           loop_.checkpoint_interval(steady_ms()));
  return true;
}

std::vector<double> TrainingRun::scheduled_rates(std::uint64_t until) const {
  std::vector<double> rates;
  for (std::uint64_t step = loop_.step(); step < until; ++step)
    rates.push_back(checked_rate(callbacks_.lr_schedule(step, loop_.steps()), step));
  return rates;
}

void TrainingRun::train() {
  std::uint64_t interval = settings_.checkpoint_every_steps.value_or(0);
  if (interval > 0 && loop_.step() % interval == 0 && is_sound_ && !finish_checkpoint()) return;
  TrainingLoop::StepRange range = loop_.next(steady_ms(), is_sound_);
  notice_->may_exit = false;
  StepRequest request{range.until, loop_.steps(), kStepRangeMs, range.saves ? begin_checkpoint() : 0};
  request.dataset_size = rank_group_.samples();
  request.saves_frozen_weights = settings_.saves_frozen_weights;
  if (callbacks_.lr_schedule) {
    request.until = std::min(request.until, loop_.step() + kMaxScheduledSteps);
    request.learning_rates = scheduled_rates(request.until);
  }
  rank_group_.begin_training(request);
  show_progress();
  if (!end_step_range(false, false)) return;
  update_progress();
  if (loop_.is_over() || !copy_to_peers()) return;
  replace_straggler();
  // The ranks that write a checkpoint may not all be in the next group.
  if (is_formed_ && rank_group_.has_more() && finish_checkpoint()) is_formed_ = false;
}

void TrainingRun::replace_straggler() {
  std::int64_t delay = settings_.replace_straggler_after_ms;
  if (!slow_rank_ || delay == 0 || steady_ms() - slow_since_ < delay) return rank_group_.cancel_replacement();
  if (!is_sound_ || !rank_group_.prepare_replacement(*slow_rank_)) return;
  charge("stragglers", [&] {
    if (!save()) return;
    rank_group_.replace_straggler(is_saved());
    straggler_detector_ = {};
    is_formed_ = false;
  });
}

bool TrainingRun::finish(Result& out) {
  if (!save_final_checkpoint()) return false;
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
  if (callbacks_.on_samples && !is_lost) sample();
  for (const RankView& rank : rank_group_.views()) out.restarts += rank.incarnation - 1;
  update_progress();
  show_progress();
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

Result TrainingRun::run() {
  Result out;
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

}  // namespace troupe::train
