// The actor that owns a sweep's state and journal. It assigns trials, judges their reports, and writes the
// results. After a restart, it replays the journal and resumes.
//
// Owner: the driver. Files: the sweep's directory (storage/directory.h).
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "actors/sweep/controller/messages.h"
#include "actors/sweep/controller/status_publisher.h"
#include "actors/sweep/controller/trial_clock.h"
#include "actors/sweep/controller/view.h"
#include "actors/sweep/metrics/noise_check.h"
#include "actors/sweep/state/sweep_state.h"
#include "actors/sweep/storage/code_files.h"
#include "actors/sweep/storage/results.h"
#include "actors/sweep/storage/trial_files.h"
#include "troupe/actor.h"
#include "troupe/detail/dependency.h"
#include "troupe/record_file.h"
#include "troupe/sweep.h"

namespace troupe::sweep {

class SweepController {
 public:
  // With `keeps_running_trials`, another process still runs the trials that the journal shows as running.
  // Otherwise, they count as interrupted and run again.
  explicit SweepController(const std::string& directory, bool keeps_running_trials = false);
  SweepController(const SweepController&) = delete;
  SweepController& operator=(const SweepController&) = delete;

  Answer handle_message(const Message& message);
  // The worker has exited and sends no more messages. `why` is the reason if it died.
  void lost(std::uint32_t worker, const std::string& why, bool at_fault);
  // The driver calls it a few times per second. It also writes the results that are due.
  View view();
  // Updates the dashboard and the result files now. The driver of an interrupted sweep calls it last.
  void publish();
  Result outcome() const;
  void close(const std::string& why);
  // Assigns no more trials and interrupts the running ones, except those that are saving their files. The
  // driver waits for those only briefly.
  void interrupt() { is_interrupted_ = true; }

  // A trial that was paused may be promoted while its last worker still saves.
  bool is_still_run(std::uint32_t trial, std::uint32_t attempt) const;  // Checks for an earlier attempt.
  // These transfer directories to and from nodes that cannot access them (storage/directory_transfer.h). The
  // sweep does not finish while a trial's directory is on another node.
  std::string lend_program();
  std::string lend_trial(std::uint32_t worker);
  void take_back(std::uint32_t trial, std::uint32_t attempt, const std::string& archive_blob);

  const Plan& plan() const { return *plan_; }
  const SweepState& state() const { return *state_; }

 private:
  void write(const Record& record);
  void end(std::uint32_t trial, std::uint32_t attempt, Ending ending, const std::string& note);

  struct Active {
    std::uint32_t trial, attempt;
    bool is_lent = false;
    // A function has no process that its worker could terminate, so the controller enforces its limits.
    TrialClock clock = {};
    std::optional<TrialClock::Duration> must_end_since = {};
    bool has_timed_out = false, was_asked_to_stop = false;
  };
  void commit();
  void announce(const std::string& notice);
  void take_reports(const Message& message);
  void take_observations(const Message& message);
  void record_code(std::uint32_t next_trial);
  Assignment assign(std::uint32_t worker);
  std::vector<std::uint32_t> end_overdue_functions();

  std::shared_ptr<void> keeps_books_ = troupe::detail::keep_books_for_dependency();
  std::string directory_;
  std::string program_;  // The archive of the program's directory, created on first use.
  std::unique_ptr<Plan> plan_;
  std::unique_ptr<SweepState> state_;
  std::unique_ptr<RecordFile> journal_;
  std::unique_ptr<Results> results_;
  std::map<std::uint32_t, Active> active_;  // By worker.
  Curves curves_;
  NoiseCheck noise_;
  std::unique_ptr<StatusPublisher> status_publisher_;
  std::unique_ptr<TrialFiles> files_;
  std::unique_ptr<CodeFiles> code_;        // It is null if another program runs the trials.
  std::vector<std::uint32_t> unreviewed_;  // Trials that ended since the journal was last written.
  std::vector<std::string> update_;
  std::set<std::string> announced_;
  bool is_interrupted_ = false;
  std::string error_;  // See View.
  std::chrono::steady_clock::time_point synced_{};
};

}  // namespace troupe::sweep

template <>
inline constexpr auto troupe::actor<troupe::sweep::SweepController> =
    troupe::describe<troupe::sweep::SweepController>("troupe::sweep::Conductor")
        .constructor<std::string>()
        .methods<&troupe::sweep::SweepController::handle_message, &troupe::sweep::SweepController::lost,
                 &troupe::sweep::SweepController::view, &troupe::sweep::SweepController::close,
                 &troupe::sweep::SweepController::is_still_run, &troupe::sweep::SweepController::lend_program,
                 &troupe::sweep::SweepController::lend_trial, &troupe::sweep::SweepController::take_back,
                 &troupe::sweep::SweepController::interrupt, &troupe::sweep::SweepController::outcome,
                 &troupe::sweep::SweepController::publish>();
