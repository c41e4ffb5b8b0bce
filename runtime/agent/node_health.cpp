#include "runtime/agent/node_health.h"

#include <algorithm>
#include <utility>

#include "core/base/log.h"
#include "core/os/signals.h"
#include "core/protocol/jobs.capnp.h"
#include "core/telemetry/notes.h"

namespace troupe {
namespace {

constexpr const char* kStartFailure = "start_failure";
constexpr auto kStartFailureDuration = 30 * kj::SECONDS;
constexpr auto kFirstChecksWait = 2 * kj::SECONDS, kFirstChecksPoll = 5 * kj::MILLISECONDS;

}  // namespace

NodeHealth::NodeHealth(Executor& loop, const NodeAgent::Options& options,
                       std::function<telemetry::Reporter::Head()> head)
    : loop_(loop),
      options_(options),
      head_(std::move(head)),
      hardware_(static_cast<unsigned>(options.resources.amount("gpu")), options.fault_xids, options.state),
      next_command_(loop.timer().now()),
      start_failure_ends_(loop.timer().now()) {
  running_ = run().eagerlyEvaluate(nullptr);
}

// The silence is counted in polls, so a process that was stopped for a while finds no fault.
void NodeHealth::poll_hardware(kj::Duration interval) {
  constexpr auto kMaxSilence = 120 * kj::SECONDS;
  for (DetectedFault& fault : hardware_.take_faults()) add(std::move(fault));
  std::uint64_t rounds = hardware_.completed_rounds();
  bool is_silent = std::exchange(hardware_rounds_, rounds) == rounds;
  hardware_silence_ = is_silent ? hardware_silence_ + interval : 0 * kj::SECONDS;
  if (hardware_silence_ < kMaxSilence) return;
  hardware_silence_ = 0 * kj::SECONDS;
  add({-1, "unresponsive",
       "the GPU driver or the file system of " + options_.state + " has not responded for 2 minutes"});
}

// The thread is detached, so that a slow command does not delay the end of the node.
void NodeHealth::poll_command() {
  if (command_ && command_->is_done) {
    const std::optional<std::string>& failure = command_->failure;
    if (std::exchange(has_command_failed_, failure.has_value()) && failure)
      add({-1, "health_check", *failure});
    has_command_concluded_ = has_command_concluded_ || !failure || unreported_.contains({-1, "health_check"});
    if (!has_command_concluded_) log(Level::warning, *failure + "; the node takes no work until it passes");
    command_ = nullptr;
    next_command_ = loop_.timer().now() + options_.health_check_interval.count() * kj::MILLISECONDS;
  }
  if (command_ || options_.health_check.empty() || loop_.timer().now() < next_command_) return;
  command_ = std::make_shared<CommandRun>();
  thread_without_signals([run = command_, command = options_.health_check,
                          timeout = options_.health_check_timeout] {
    run->failure = run_health_check(command, timeout);
    run->is_done = true;
  }).detach();
}

// A lasting condition is reported again, in case an operator has returned the node too early.
void NodeHealth::add(DetectedFault fault) {
  if (fault.is_harmless)
    return telemetry::post(telemetry::Ending{"GPU " + std::to_string(fault.gpu), fault.reason});
  FaultKey key(fault.gpu, fault.cause);
  bool is_disk = fault.cause == "disk";
  if (is_disk && !std::exchange(may_have_disk_fault_, !fault.is_over) && fault.is_over) return;
  unreported_[key] = std::move(fault);
}

bool NodeHealth::has_passed_checks() const {
  return hardware_rounds_ > 0 && (options_.health_check.empty() || has_command_concluded_);
}

kj::Promise<void> NodeHealth::await_first_checks() {
  return await_checks_until(loop_.timer().now() + kFirstChecksWait);
}

kj::Promise<void> NodeHealth::await_checks_until(kj::TimePoint end) {
  poll_hardware(0 * kj::SECONDS);
  poll_command();
  if ((hardware_rounds_ > 0 && !command_) || loop_.timer().now() >= end) return kj::READY_NOW;
  return loop_.timer().afterDelay(kFirstChecksPoll).then([this, end] { return await_checks_until(end); });
}

bool NodeHealth::begin_join() {
  auto is_new = [](const auto& entry) { return !entry.second.is_over; };
  return is_reported_unchecked_ = !has_passed_checks() || std::ranges::any_of(unreported_, is_new);
}

void NodeHealth::report_start_failure(const std::string& reason) {
  start_failure_ends_ = loop_.timer().now() + kStartFailureDuration;
  add({-1, kStartFailure, "it could not start a job: " + reason});
  sending_ = report().eagerlyEvaluate(nullptr);
}

kj::Promise<void> NodeHealth::report() {
  bool is_checked = is_reported_unchecked_ && has_passed_checks();
  if (unreported_.empty() && !is_checked) return kj::READY_NOW;
  auto head = head_();
  KJ_IF_MAYBE (client, head.observed) {
    auto request = client->castAs<wire::TaskMembership>().reportFaultsRequest();
    request.setIsChecked(is_checked);
    auto faults = request.initFaults(static_cast<unsigned>(unreported_.size()));
    unsigned next = 0;
    for (const auto& entry : unreported_) {
      auto to = faults[next++];
      to.setGpu(entry.second.gpu);
      to.setCause(entry.second.cause.c_str());
      to.setReason(entry.second.reason.c_str());
      to.setIsOver(entry.second.is_over);
    }
    auto confirm = [this, is_checked, sent = unreported_, connection = head.number] {
      for (const auto& [key, fault] : sent) {
        if (auto now = unreported_.find(key);
            now != unreported_.end() && now->second.is_over == fault.is_over)
          unreported_.erase(now);
      }
      if (is_checked && connection == head_().number) is_reported_unchecked_ = false;
    };
    auto sent = request.send().ignoreResult().then(kj::mv(confirm), [](kj::Exception&&) {});
    return sent.exclusiveJoin(loop_.timer().afterDelay(10 * kj::SECONDS));
  }
  return kj::READY_NOW;
}

kj::Promise<void> NodeHealth::run() {
  bool is_frequent = options_.resources.units("gpu") > 0 || !options_.health_check.empty();
  kj::Duration interval = (is_frequent ? 100 : 2000) * kj::MILLISECONDS;
  poll_hardware(interval);
  poll_command();
  if (start_failure_ends_ && loop_.timer().now() >= *start_failure_ends_) {
    start_failure_ends_.reset();
    add({-1, kStartFailure, "", true});
  }
  return report().then([this, interval] { return loop_.timer().afterDelay(interval); }).then([this] {
    return run();
  });
}

}  // namespace troupe
