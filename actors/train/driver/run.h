// Runs one training to its end, from the first step or from the last checkpoint. run.cpp has the main loop,
// run_checkpoints.cpp saves and exchanges the state, and run_reports.cpp reports steps and evaluations.
//
// Owner and thread: the caller of Trainer::run(). The callbacks must outlive the object.
#pragma once

#include <memory>
#include <optional>

#include "actors/train/driver/checkpoint_manager.h"
#include "actors/train/driver/preemption_notice.h"
#include "actors/train/driver/recovery.h"
#include "actors/train/driver/run_alerts.h"
#include "actors/train/driver/site_exchange.h"
#include "actors/train/driver/status_publisher.h"
#include "actors/train/policy/straggler_detector.h"
#include "actors/train/policy/training_loop.h"
#include "actors/train/report/progress_tracker.h"

namespace troupe::train {

class TrainingRun {
 public:
  TrainingRun(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks);
  ~TrainingRun();
  // Blocks the calling thread. Errors: as Trainer::run().
  Result run();

 private:
  // The methods that return bool return false if a rank was lost.
  void form();
  void train();
  bool end_step_range(bool tolerates_write_error, bool waits_for_checkpoint);
  bool finish_checkpoint();
  void record_steps(const std::vector<Report>& reports);
  void failed(const std::string& problem);
  void roll_back(const Report& report);
  std::vector<double> scheduled_rates(std::uint64_t until) const;
  std::uint64_t begin_checkpoint();
  bool is_saved() const { return checkpoint_manager_.saved_step() == loop_.step(); }
  bool save();
  bool save_final_checkpoint();
  void yield_resources();
  bool copy_to_peers();
  void replace_straggler();
  void charge(const char* cause, const std::function<void()>& work);
  bool needs_average() const;
  void average();
  bool needs_evaluation() const;
  bool evaluate();
  void report();
  void update_progress();
  void show_progress();
  void sample();
  bool finish(Result& out);

  Settings settings_;
  const detail::Callbacks& callbacks_;
  CheckpointManager checkpoint_manager_;  // It comes first, to fail before the ranks wait for resources.
  ProgressTracker tracker_;
  TrainingLoop loop_;
  StatusPublisher status_publisher_;
  RunAlerts alerts_;
  RankGroup rank_group_;
  PeerCheckpoints peers_;
  Recovery recovery_;
  Progress& progress_ = tracker_.progress;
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

}  // namespace troupe::train
