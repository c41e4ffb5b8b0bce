#include "actors/train/driver/run_alerts.h"

#include <fmt/core.h>

#include <csignal>
#include <utility>

#include "actors/train/policy/invariants.h"
#include "actors/train/report/announce.h"
#include "core/os/signals.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

std::int64_t milliseconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start)
      .count();
}

}  // namespace

RunAlerts::RunAlerts(const Settings& settings) : settings_(settings) {
  watcher_ = thread_without_signals([this] { watch_progress(); });
}

RunAlerts::~RunAlerts() {
  {
    std::lock_guard lock(mutex_);
    has_ended_ = true;
  }
  ended_.notify_all();
  watcher_.join();
  for (const auto& entry : messages_) raise_alert(entry.first, "");
}

void RunAlerts::set(const std::string& cause, const std::string& message) {
  std::string previous = std::exchange(messages_[cause], message);
  if (previous != message) raise_alert(cause, message);
  if (message.empty() || !previous.empty()) return;
  announce("training alert: " + message);
  telemetry::tell_end("a check of a training", message, true);
}

void RunAlerts::check_reports(const std::vector<Report>& reports, std::uint64_t first_step,
                              bool are_complete) {
  std::lock_guard lock(mutex_);
  std::uint64_t balance = 0;
  for (const Report& report : reports) {
    balance += report.sample_balance;
    if (report.has_replica_mismatch)
      set("replica_mismatch", fmt::format("the replicas of a training disagreed after step {}; the cause is "
                                          "faulty hardware or a model that changes its own parameters",
                                          report.cursor.step));
  }
  if (are_complete && balance != 0 && messages_["sample_order"].empty())
    set("sample_order", fmt::format("a training repeated or omitted samples between steps {} and {}; "
                                    "Model::samples() must not change during a run",
                                    first_step + 1, reports.front().cursor.step));
}

void RunAlerts::check_checkpoint(std::uint64_t saved_step, std::uint64_t step, std::int64_t interval_ms) {
  if (std::exchange(saved_step_, saved_step) != saved_step || saved_step == step) saved_at_ = Clock::now();
  std::lock_guard lock(mutex_);
  set("checkpoint_overdue",
      describe_overdue_checkpoint(settings_, {saved_step, step, milliseconds_since(saved_at_), interval_ms}));
}

// Steps that are repeated after a rollback are no progress.
void RunAlerts::reached(std::uint64_t step, double step_seconds) {
  std::lock_guard lock(mutex_);
  if (std::exchange(has_started_, true) && step <= furthest_step_) return;
  furthest_step_ = step;
  progressed_at_ = Clock::now();
  step_ms_ = static_cast<std::int64_t>(1000 * step_seconds);
  set("no_progress", "");
}

void RunAlerts::watch_progress() {
  std::unique_lock lock(mutex_);
  while (!ended_.wait_for(lock, std::chrono::seconds(1), [this] { return has_ended_; }))
    set("no_progress", describe_stall(has_started_ ? settings_.stall_alert_after_ms : 0, furthest_step_,
                                      milliseconds_since(progressed_at_), step_ms_));
}

}  // namespace troupe::train
