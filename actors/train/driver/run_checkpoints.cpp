#include <fmt/core.h>

#include <thread>

#include "actors/train/driver/run.h"
#include "core/base/backoff.h"

namespace troupe::train {
namespace {

constexpr int kMaxRollbacks = 10;
constexpr std::chrono::seconds kExitTimeout{60};  // The process exits when the preemption handler returns.
constexpr std::uint64_t kFinalSaveAttempts = 3;
constexpr Backoff kSaveBackoff(std::chrono::seconds(1), std::chrono::seconds(30));

}  // namespace

void TrainingRun::roll_back(const Report& report) {
  if (!recovery_.is_rolling_back() && ++rollbacks_ >= kMaxRollbacks)
    throw_failure(
        Error(ErrorKind::unavailable,
              fmt::format(
                  "training rolled back {} times because {}; try a lower learning rate or gradient clipping",
                  kMaxRollbacks, report.problem)));
  recovery_.roll_back(report.cursor);
  rolled_back_at_ = std::max(rolled_back_at_, report.cursor.step);
}

std::uint64_t TrainingRun::begin_checkpoint() {
  return checkpoint_manager_.begin(rank_group_.samples(),
                                   evaluated_step_ == loop_.step() ? progress_.evaluation : Metrics());
}

// Waits for the checkpoint that is being written, if any. The step timeout does not apply.
bool TrainingRun::finish_checkpoint() {
  if (!checkpoint_manager_.has_unfinished()) return true;
  rank_group_.begin_training({loop_.step(), loop_.steps(), 0, 0, true});
  return end_step_range(false, true);
}

// Compares the replicas, and returns when the current step has a checkpoint or the attempt has failed.
bool TrainingRun::save() {
  if (checkpoint_manager_.commit(false, true))
    loop_.saved();  // It may delete chunks that this one would reuse.
  bool writes = checkpoint_manager_.has_directory() && !is_saved();
  StepRequest request{loop_.step(), loop_.steps(), 0, writes ? begin_checkpoint() : 0, true};
  request.saves_frozen_weights = settings_.saves_frozen_weights;
  rank_group_.begin_training(request);
  if (!end_step_range(true, true)) return false;
  if (is_saved()) loop_.has_checkpoint(steady_ms());
  return true;
}

bool TrainingRun::copy_to_peers() {
  std::uint64_t interval = settings_.peer_checkpoint_every;
  if (interval == 0 || loop_.step() % interval != 0 || !is_sound_) return true;
  std::string problem;
  charge("peer checkpoints", [&] { peers_.save(cursor_, problem); });
  if (!problem.empty()) failed(problem);
  return problem.empty();
}

bool TrainingRun::needs_average() const {
  return exchange_ && averaged_step_ != loop_.step() && exchange_->is_due(loop_.step());
}

// A site that returns to this step after a failure gets the same mean, because nothing is published twice.
void TrainingRun::average() {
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

// Saves the work, and then lets the preempted driver or ranks exit.
void TrainingRun::yield_resources() {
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

bool TrainingRun::save_final_checkpoint() {
  for (std::uint64_t attempt = 1; save(); ++attempt) {
    if (!checkpoint_manager_.has_directory() || is_saved() || attempt == kFinalSaveAttempts) return true;
    std::this_thread::sleep_for(kSaveBackoff.delay_after(attempt));
  }
  return false;
}

}  // namespace troupe::train
