#include "actors/sweep/trial/worker.h"

#include <fmt/core.h>

#include <filesystem>
#include <optional>
#include <thread>

#include "actors/sweep/storage/directory.h"
#include "actors/sweep/storage/directory_transfer.h"
#include "actors/sweep/trial/drain.h"
#include "actors/sweep/trial/program_copy.h"
#include "actors/sweep/trial/program_trial.h"
#include "core/base/backoff.h"
#include "core/config/kept_files.h"
#include "troupe/context.h"
#include "troupe/detail/give_way.h"
#include "troupe/detail/keep_resources.h"
#include "troupe/detail/time_slice.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"

namespace troupe::sweep {
namespace {

constexpr std::chrono::seconds kTurn{10}, kCopyTimeout{600};
constexpr int kMaxTransferAttempts = 35;  // They span one minute.
constexpr Backoff kTransferBackoff(std::chrono::milliseconds(125), std::chrono::milliseconds(2000));
constexpr int kTurnsForACopy = 20;  // Copying takes at most a twentieth of the time.

// Copies of the sweep's and the program's directories, on a node that cannot access the originals.
class Copies {
 public:
  Copies(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& directory,
         Plan& plan)
      : controller_(controller), worker_(worker), transfer_(directory), program_(controller, plan) {}

  void run(const Plan& plan, const Assignment& trial, Link& link, const RunTrial& run) {
    std::string own = trial_directory_of(program_.sweep_directory(), trial.trial);
    std::optional<troupe::detail::KeepResources> keep(std::in_place);
    transfer_.receive_trial(trial.trial, controller_.call<&SweepController::lend_trial>(worker_).get(), own);
    keep.reset();  // The trial's function may wait for functions of its own.
    run(plan, program_.sweep_directory(), trial, link);
    keep.emplace();
    // This is the only copy, so the transfer is retried after a restart of the head or the controller, and
    // after an interruption.
    for (int tries = 1;; std::this_thread::sleep_for(kTransferBackoff.delay_after(tries++))) {
      try {
        controller_
            .call<&SweepController::take_back>(trial.trial, trial.attempt,
                                               transfer_.send_trial(trial.trial, own))
            .get();
        break;
      } catch (const Failure& failure) {
        if (tries < kMaxTransferAttempts && failure.error().kind != ErrorKind::invalid_argument) continue;
        std::string why = fmt::format("cannot copy the trial's files back from node {}: {}",
                                      context().node_name(), failure.error().message);
        const std::filesystem::path files(own);
        if (auto kept = keep_files(files.parent_path(), {files.filename()}, "trial")) why += "; " + *kept;
        std::fprintf(stderr, "trial %u: %s\n", trial.trial,
                     why.c_str());  // A trial that was already judged keeps its status.
        link.ended(Ending::failed, why);
        break;
      }
    }
    std::filesystem::remove_all(own);
  }

 private:
  const Handle<SweepController>& controller_;
  std::uint32_t worker_;
  DirectoryTransfer transfer_;
  DrainGuard drain_guard_;
  ProgramCopy program_;
};

void wait_for_earlier_attempts(const Plan& plan, const Handle<SweepController>& controller,
                               const Assignment& trial) {
  troupe::detail::KeepResources keep;
  auto end = std::chrono::steady_clock::now() + plan.finish_timeout + plan.grace_period + kCopyTimeout;
  while (trial.attempt > 1 && std::chrono::steady_clock::now() < end &&
         controller.call<&SweepController::is_still_run>(trial.trial, trial.attempt).get())
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

}  // namespace

void run_trials(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                const std::string& directory, const RunTrial& run, bool runs_one) {
  // A process receives functions for as long as it exists, so it must exit.
  if (node_is_drained()) return (void)troupe::detail::kill(context().id(), true);
  auto began = std::chrono::steady_clock::now();
  Plan plan = read_plan(decode_record(source).source);
  std::optional<Copies> copies;
  if (ProgramCopy::is_needed(directory, plan)) copies.emplace(controller, worker, directory, plan);
  auto end = began + kTurn + kTurnsForACopy * (std::chrono::steady_clock::now() - began);
  Link link(controller, worker, plan.pbt || plan.stopping.kind != Stopping::Kind::none);
  (void)troupe::detail::should_give_way();  // A new worker runs at least one trial.
  for (Assignment trial = link.next(); trial.trial != 0; trial = link.next()) {
    wait_for_earlier_attempts(plan, controller, trial);
    telemetry::Span running("trial", "sweep");
    if (running)
      running.describe(std::to_string(trial.trial) + ": " + brief(plan.parameters(trial.trial, trial.at)));
    if (copies)
      copies->run(plan, trial, link, run);
    else
      run(plan, directory, trial, link);
    if (runs_one || must_end() || link.directive().kind == Directive::Kind::interrupt ||
        std::chrono::steady_clock::now() > end || troupe::detail::should_give_way())
      return link.close();
  }
}

void run_programs(const Handle<SweepController>& controller, std::uint32_t worker, const std::string& source,
                  const std::string& directory) {
  troupe::detail::KeepResources keep;
  troupe::detail::ShortTimeSlice slice;  // This thread only reacts to the process of the trial.
  ProgramRunner runner;
  run_trials(controller, worker, source, directory, std::bind_front(&ProgramRunner::run, &runner));
}

}  // namespace troupe::sweep
