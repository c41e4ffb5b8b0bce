#include "actors/train/parameter_server/server_run.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>

#include "actors/train/parameter_server/worker.h"
#include "actors/train/policy/batches.h"
#include "actors/train/policy/gang_options.h"
#include "actors/train/policy/schedule.h"
#include "actors/train/rank/call_result.h"
#include "actors/train/report/announce.h"
#include "actors/train/report/progress_tracker.h"
#include "troupe/gang.h"
#include "troupe/runtime.h"
#include "troupe/text.h"
#include "troupe/wait.h"

namespace troupe::train {
namespace {

class ServerRun {
 public:
  ServerRun(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks)
      : settings_(settings),
        options_(settings.parameter_servers.value()),
        callbacks_(callbacks),
        tracker_{callbacks, MetricsLog(settings)},
        calls_(settings.ranks) {
    std::vector<Bundle> bundles(settings.ranks, Bundle().cpus(settings.cpus).gpus(settings.gpus));
    bundles.insert(bundles.end(), options_.servers, Bundle().cpus(options_.cpus));
    gang_ = PlacementGroup(bundles, gang_options_of(settings));
    auto placed = gang_.placed();
    if (!placed.wait_for(std::chrono::seconds(5)))
      announce("training is waiting for resources: " + gang_.waiting().get());
    placed.get();
    for (std::uint32_t i = 0; i < options_.servers; ++i)
      servers_.push_back(spawn<ServerShard>(
          gang_.bundle(static_cast<int>(settings.ranks + i)).cpus(options_.cpus), settings));
    for (std::uint32_t i = 0; i < settings.ranks; ++i) {
      ActorOptions options =
          gang_.bundle(static_cast<int>(i)).cpus(settings.cpus).gpus(settings.gpus).max_restarts(-1);
      workers_.push_back({spawn<ServerWorker>(options, recipe, settings, i, servers_)});
    }
  }

  Result run() {
    dataset_size_ = call_first_worker<std::uint64_t, &ServerWorker::initialize_servers>();
    progress_.steps = total_steps(settings_, dataset_size_, 0, 0);
    tracker_.log.start_new_run();
    if (settings_.evaluates_at_start) evaluate();
    step_start_ = Clock::now();
    while (progress_.step < progress_.steps) {
      for (std::size_t i = 0; i < workers_.size(); ++i) advance(i);
      if (std::ranges::all_of(workers_, [&](const Worker& worker) { return worker.steps > progress_.step; }))
        finish_step();
      else
        (void)wait_any(calls_, std::chrono::milliseconds(100));
    }
    Result result{progress_.step, progress_.loss, progress_.evaluation, restarts_, {}};
    if (settings_.returns_parameters)
      result.parameters = call_first_worker<std::vector<Parameter>, &ServerWorker::result>();
    return result;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Worker {
    Handle<ServerWorker> actor;
    Clock::time_point called_at = {};
    std::uint64_t steps = 0;
    int failures = 0;  // In the current step.
  };
  static constexpr int kMaxFailures = 10;

  std::chrono::milliseconds timeout() const {
    return std::chrono::milliseconds(settings_.step_timeout_ms.value_or(3'600'000));
  }

  template <class R, auto Method>
  R call_first_worker() {
    CallOptions options = CallOptions()
                              .retries(kMaxFailures)
                              .timeout(std::max<std::chrono::milliseconds>(timeout(), std::chrono::hours(1)));
    return workers_.front().actor.with(options).template call<Method>().get();
  }

  detail::StepPlan plan_of(std::uint64_t step) const {
    return plan_step(settings_, dataset_size_, step, progress_.steps, step * settings_.batch);
  }

  double learning_rate(std::uint64_t step) const {
    return callbacks_.lr_schedule ? checked_rate(callbacks_.lr_schedule(step, progress_.steps), step)
                                  : rate_at(settings_, step, progress_.steps);
  }

  void advance(std::size_t index) {
    Worker& worker = workers_[index];
    if (calls_[index].valid() && !calls_[index].ready() && Clock::now() - worker.called_at > timeout()) {
      announce(fmt::format(
          "worker {} has not responded for {} and is restarted; if it is only slow, increase step_timeout()",
          index, text::format_limit(timeout())));
      (void)worker.actor.restart().wait_for(std::chrono::minutes(1));
      worker.called_at = Clock::now();
    }
    if (calls_[index].valid() && calls_[index].ready()) collect(index);
    if (calls_[index].valid() || worker.steps == progress_.steps ||
        worker.steps - progress_.step > options_.max_staleness)
      return;
    calls_[index] =
        worker.actor.call<&ServerWorker::step>(plan_of(worker.steps), learning_rate(worker.steps));
    worker.called_at = Clock::now();
  }

  void collect(std::size_t index) {
    Worker& worker = workers_[index];
    Future<WorkerStep> call = std::exchange(calls_[index], {});
    std::string problem;
    if (std::optional<WorkerStep> done = result_of(call, problem)) {
      WorkerStep& totals = unfinished_[worker.steps++];
      totals.loss += done->loss;
      totals.squared_norm += done->squared_norm;
      worker.failures = 0;
      return;
    }
    if (++worker.failures == kMaxFailures) throw_no_progress(problem);
    announce(fmt::format("worker {} repeats step {}: {}", index, worker.steps + 1, problem));
    ++restarts_;
  }

  // Without a common gradient, the norm is the root mean square over the workers.
  double apply_or_estimate_norm(const WorkerStep& totals, double lr, std::uint32_t samples) {
    if (options_.max_staleness > 0) return std::sqrt(totals.squared_norm * settings_.ranks) / samples;
    std::vector<Future<double>> calls;
    calls.reserve(servers_.size());
    for (const auto& server : servers_)
      calls.push_back(server.with(CallOptions().timeout(timeout())).call<&ServerShard::apply>(lr));
    double norm = 0;
    for (Future<double>& call : calls) norm = std::hypot(norm, call.get());
    return norm;
  }

  void finish_step() {
    WorkerStep totals = unfinished_.extract(progress_.step).mapped();
    std::uint32_t samples = plan_of(progress_.step).size;
    double lr = learning_rate(progress_.step);
    double norm = apply_or_estimate_norm(totals, lr, samples);
    auto now = Clock::now();
    double seconds = std::chrono::duration<double>(now - std::exchange(step_start_, now)).count();
    progress_.loss = totals.loss / samples;
    tracker_.add_steps(
        {{++progress_.step, progress_.loss, lr, norm, samples, static_cast<double>(samples), seconds, {}}});
    bool is_last = progress_.step == progress_.steps;
    if (settings_.evaluate_every > 0 && (is_last || progress_.step % settings_.evaluate_every == 0))
      evaluate();
    if (!callbacks_.on_progress || (!is_last && now - shown_at_ < std::chrono::milliseconds(500))) return;
    shown_at_ = now;
    callbacks_.on_progress(progress_);
  }

  void evaluate() {
    tracker_.add_evaluation(progress_.step, call_first_worker<Metrics, &ServerWorker::evaluate>());
  }

  Settings settings_;
  ParameterServers options_;
  const detail::Callbacks& callbacks_;
  ProgressTracker tracker_;
  Progress& progress_ = tracker_.progress;
  PlacementGroup gang_;  // Its destructor also kills the actors.
  std::vector<Handle<ServerShard>> servers_;
  std::vector<Worker> workers_;
  std::vector<Future<WorkerStep>> calls_;           // By worker. That of an idle worker is not valid.
  std::map<std::uint64_t, WorkerStep> unfinished_;  // The sums of the steps that only some workers have done.
  std::uint64_t dataset_size_ = 0;
  std::uint32_t restarts_ = 0;
  Clock::time_point step_start_, shown_at_;
};

}  // namespace

Result run_with_parameter_servers(const detail::Recipe& recipe, const Settings& settings,
                                  const detail::Callbacks& callbacks) {
  return ServerRun(recipe, settings, callbacks).run();
}

}  // namespace troupe::train
