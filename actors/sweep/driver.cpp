#include "actors/sweep/driver.h"

#include <fmt/core.h>
#include <sys/wait.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <thread>

#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/multi_node.h"
#include "actors/sweep/trial/program_copy.h"
#include "actors/sweep/trial/worker.h"
#include "runtime/environment/description.h"
#include "troupe/detail/dependency.h"
#include "troupe/errors.h"
#include "troupe/function.h"
#include "troupe/runtime.h"
#include "troupe/wait.h"

namespace troupe::sweep {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// Returns how many trials fit on an idle node.
double fits(const Resources& total, const Needs& needs) {
  double out = HUGE_VAL;
  for (auto [name, need] :
       {std::pair("cpu", needs.cpus), std::pair("gpu", needs.gpus), std::pair("memory", needs.memory)})
    if (need > 0) out = std::min(out, std::floor(total.amount(name) / need + 1e-9));
  return out;
}

// Returns the eviction if the worker has reached its queue's time limit, or else null.
const Error* time_limit_of(const Error& death) {
  for (const Error* why = &death; why->cause; why = why->cause.get())
    if (why->cause->kind == ErrorKind::deadline_exceeded) return why;
  return nullptr;
}

// Returns the exit of the worker's process, or else the first cause of its death.
const Error& cause_of(const Error& death) {
  return death.wait_status < 0 && death.cause ? cause_of(*death.cause) : death;
}

// A function whose process dies is at fault, unless the process was killed from outside. As in Ray Tune, a
// Tuner's trial is also at fault if it may have run out of memory.
bool is_at_fault(const Plan& plan, const Error& cause) {
  int status = cause.wait_status;
  int signal = status >= 0 && WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  if (signal == SIGKILL || cause.kind == ErrorKind::resource_exhausted) return plan.is_tuner;
  return plan.command.empty() && status >= 0 && signal != SIGTERM;
}

// The head refuses every worker of a sweep that its queue cannot run.
void throw_if_refused(const Error& death) {
  for (const Error* why = &death; why != nullptr; why = why->cause.get())
    if (why->kind == ErrorKind::invalid_argument || why->kind == ErrorKind::unauthenticated)
      throw_failure(Error(why->kind, "the trials cannot start: " + why->message));
}

}  // namespace

std::string node_with_access(const std::string& directory, const std::string& preferred) {
  std::vector<NodeDescription> all = nodes();
  std::erase_if(all, [](const NodeDescription& node) { return !node.alive; });
  // A node answers only when it has the program's directory and packages.
  bool has_environment =
      std::getenv(kUploadVariable) != nullptr || std::getenv(kRequirementsVariable) != nullptr;
  std::vector<Future<bool>> answers;
  answers.reserve(all.size());
  for (const NodeDescription& node : all)
    answers.push_back(submit<&sees>(FunctionOptions().cpus(0).node(node.name).retries(0).timeout(10s),
                                    journal_of(directory)));
  std::string seeing, blind;
  bool has_silent_node = false;
  for (std::size_t i = 0; i < all.size(); ++i) {
    try {
      (answers[i].get() ? seeing : blind) = all[i].name;
      if (!seeing.empty() && seeing == preferred) return seeing;
    } catch (const Failure&) {
      has_silent_node = true;  // It is drained, has left meanwhile, or is still preparing the environment.
    }
  }
  if (seeing.empty() && !blind.empty())
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("neither {} nor any other node can access {}; start a node on this "
                                    "machine (`troupe node --cpus 0`), then run `troupe sweep resume`",
                                    blind, directory)));
  if (has_environment && has_silent_node && preferred.empty()) return seeing;
  return blind.empty() ? preferred : seeing;
}

detail::Launch launch_programs() {
  return [](const FunctionOptions& options, const Handle<SweepController>& controller, std::uint32_t worker,
            const std::string& source, const std::string& directory) {
    return submit<&run_programs>(options, controller, worker, source, directory);
  };
}

Driver::Driver(std::string directory, detail::Launch launch)
    : directory_(std::move(directory)),
      lock_(lock_sweep(directory_)),
      launch_(std::move(launch)),
      source_(plan_record(directory_)),
      plan_(read_plan(decode_record(source_).source)),
      began_(Clock::now()) {
  ActorOptions options;
  options.max_restarts(10).restart_window(10min).node(node_with_access(directory_, plan_.needs.node));
  controller_ = spawn<SweepController>(options, directory_);
}

Driver::~Driver() = default;

std::string Driver::gpu_warning() const {
  if (plan_.needs.states_gpus) return {};
  for (const NodeDescription& node : nodes()) {
    if (node.alive && node.total.amount("gpu") > 0 &&
        (plan_.needs.node.empty() || plan_.needs.node == node.name))
      return fmt::format(
          "trials cannot see the GPUs of node {}; set troupe.gpus=1 to give each trial a GPU, or 0 to "
          "hide this warning",
          node.name);
  }
  return {};
}

void Driver::report_lost(const Worker& worker, const Error& why, bool at_fault) {
  controller_.with(CallOptions().retries(5))
      .call<&SweepController::lost>(worker.number, why.message, at_fault)
      .get();
}

void Driver::collect() {
  std::vector<Worker> ended;
  for (Worker& worker : workers_)
    if (worker.placed.valid() && worker.placed.ready()) {
      try {
        (void)std::exchange(worker.placed, {}).get();
      } catch (const Infeasible&) {
        if (!has_run_) throw;  // Otherwise, the group waits for its nodes to rejoin.
      }
    }
  for (Worker& worker : workers_)
    if (worker.end.ready()) ended.push_back(std::move(worker));
  std::erase_if(workers_, [](const Worker& worker) { return !worker.end.valid(); });
  for (Worker& worker : ended) {
    try {
      worker.end.get();
    } catch (const ActorDied& death) {
      if (const Error* eviction = time_limit_of(death.error())) {
        report_lost(worker, *eviction, true);
        continue;
      }
      throw_if_refused(death.error());
      const Error& cause = cause_of(death.error());
      report_lost(worker, cause, is_at_fault(plan_, cause));
    } catch (const Infeasible&) {
      if (!has_run_) throw;
      capacity_ = 0;  // Its nodes may rejoin.
      next_capacity_check_ = Clock::now() + 10s;
    } catch (const ActorError& error) {
      // InvalidArgument means that the node cannot run any trial. Other errors affect only this one.
      if (error.error().type == "troupe::InvalidArgument")
        throw_failure(Error(ErrorKind::invalid_argument, error.error().message));
      report_lost(worker, error.error(), false);
    } catch (const Unavailable& failure) {
      report_lost(worker, failure.error(), false);
    }
  }
}

void Driver::update_capacity() {
  if (Clock::now() < next_capacity_check_) return;
  next_capacity_check_ = Clock::now() + 2s;
  double capacity = 0;
  for (const NodeDescription& node : nodes())
    if (node.alive && (plan_.needs.node.empty() || plan_.needs.node == node.name)) {
      double fit = fits(node.total, plan_.needs);
      capacity += std::isinf(fit) ? std::max(1.0, node.total.amount("cpu")) : fit;
    }
  // A trial that fits on no node is still submitted, so that the error explains the problem.
  capacity_ = static_cast<std::uint32_t>(std::clamp(capacity / plan_.needs.nodes, 1.0, 10'000.0));
  // The autoscaler may add nodes for the trials that do not fit.
  if (plan_.concurrency > 0) capacity_ = static_cast<std::uint32_t>(std::min(plan_.concurrency, 10'000));
}

void Driver::start_workers(std::uint32_t wanted) {
  FunctionOptions options;
  options.cpus(plan_.needs.cpus).gpus(plan_.needs.gpus).node(plan_.needs.node).retries(0);
  if (plan_.needs.memory > 0) options.memory(plan_.needs.memory);
  while (workers_.size() < std::min(wanted, capacity_)) {
    std::uint32_t number = ++last_worker_;
    if (plan_.needs.nodes == 1) {
      workers_.push_back({number, launch_(options, controller_, number, source_, directory_)});
      continue;
    }
    NodeGroup group = start_node_group(plan_, controller_, number, source_, directory_);
    workers_.push_back({number, std::move(group.end), std::move(group.placed), std::move(group.resources)});
  }
}

View Driver::turn() {
  collect();
  update_capacity();
  View view = controller_.with(CallOptions().retries(5)).call<&SweepController::view>().get();
  if (!view.error.empty()) {
    interrupt();
    throw_failure(Error(ErrorKind::unavailable, view.error));
  }
  // The runtime kills the process of a canceled function that does not return.
  for (std::uint32_t number : view.overdue_workers) {
    auto worker = std::find_if(workers_.begin(), workers_.end(),
                               [&](const Worker& one) { return one.number == number; });
    if (worker == workers_.end()) continue;
    worker->end.cancel();
    workers_.erase(worker);
  }
  has_run_ = has_run_ || !view.running.empty();
  if (plan_.time.count() > 0 && view.closed.empty() && Clock::now() - began_ > plan_.time) {
    close("the time limit was reached");
  } else if (!view.over) {
    start_workers(view.wanted);
  }
  declare_dependency();
  return view;
}

// A sweep with a time limit ends even if no worker ever starts.
void Driver::declare_dependency() {
  std::vector<Ref<CallState>> ends;
  ends.reserve(workers_.size());
  for (const Worker& worker : workers_) ends.push_back(Ref<CallState>::share(worker.end.state().get()));
  if (plan_.time.count() == 0) dependency_ = troupe::detail::depend_on_any(std::move(ends));
}

void Driver::wait() {
  pause_ = std::min(pause_ * 2, 200ms);
  std::this_thread::sleep_for(1ms);  // Workers that fail at once must not make this a busy loop.
  if (workers_.empty()) return std::this_thread::sleep_for(pause_);
  std::vector<CallState*> ends;
  ends.reserve(workers_.size());
  for (const Worker& worker : workers_) ends.push_back(worker.end.state().get());
  (void)troupe::detail::wait_for_one(ends, troupe::detail::limit_after(pause_));
}

void Driver::close(const std::string& why) { controller_.call<&SweepController::close>(why).get(); }

void Driver::end_controller() {
  for (Worker& worker : workers_) worker.end.cancel();  // They have started too late to get a trial.
  Future<Error> ended = controller_.ended();
  controller_.kill().get();
  (void)ended.get(1min);
}

Result Driver::outcome() {
  return controller_.with(CallOptions().retries(5)).call<&SweepController::outcome>().get();
}

// A command's worker terminates it and copies its files back. A function can only be canceled.
void Driver::interrupt() {
  bool runs_functions = plan_.command.empty();
  if (runs_functions) {
    for (Worker& worker : workers_) worker.end.cancel();
  } else {
    controller_.call<&SweepController::interrupt>().get();
  }
  auto limit = plan_.grace_period + (runs_functions ? 3s : 20s);
  for (auto began = Clock::now();; std::this_thread::sleep_for(50ms)) {
    View view = controller_.call<&SweepController::view>().get();
    if (view.busy_workers == 0 || Clock::now() - began >= limit + (view.has_lent ? 120s : 0s)) break;
  }
  for (Worker& worker : workers_) worker.end.cancel();
  try {
    controller_.call<&SweepController::publish>().get();
  } catch (const Failure& failure) {
    // The journal has everything, and the caller has yet to report why the sweep stopped.
    fmt::print(stderr, "{}the result tables are out of date: {}\n", kWarningPrefix, failure.error().message);
  }
}

}  // namespace troupe::sweep
