#include "gcs/head/deadlock_watch.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/log.h"
#include "core/control/waits_wire.h"
#include "core/text/units.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

// A round takes this long for every 1,000 processes, which bounds the load on the head.
constexpr kj::Duration kRoundTime = 2 * kj::SECONDS;
constexpr std::size_t kProcessesPerRoundTime = 1000;
constexpr Time kJobWaitRenewalTime = 2'000;  // A client repeats its request within this time.
constexpr std::size_t kMaxNotedJobs = 256;

}  // namespace

kj::Promise<void> DeadlockWatch::run() {
  auto waits = std::make_shared<ClusterWaits>();
  std::vector<ProcessId> processes;
  for (const auto& [id, program] : head_.core().jobs())
    if (!program.ended) processes.push_back(program.driver);
  for (const auto& [id, node] : head_.core().nodes())
    processes.insert(processes.end(), node.processes.begin(), node.processes.end());
  return ask(std::move(processes), waits).then([this, waits] {
    if (!head_.closed()) decide(std::move(*waits));
    return run();
  });
}

// An answer that comes after its round has been decided is dropped.
kj::Promise<void> DeadlockWatch::ask(std::vector<ProcessId> processes,
                                     const std::shared_ptr<ClusterWaits>& waits) {
  for (std::size_t count = std::min(processes.size(), kProcessesPerRoundTime); count > 0; --count) {
    const ProcessId process = processes.back();
    processes.pop_back();
    ClientOutbox* peer = head_.client(process);
    if (peer == nullptr || !unanswered_.insert(process).second) continue;
    auto record = [process,
                   round = std::weak_ptr(waits)](capnp::Response<wire::JobClient::WaitsResults>&& answer) {
      if (auto open = round.lock()) open->processes[process] = read_wait_report(answer.getReport());
    };
    head_.background(peer->client()
                         .waitsRequest()
                         .send()
                         .then(kj::mv(record))
                         .catch_([](kj::Exception&&) {})
                         .then([this, process] { unanswered_.erase(process); }));
  }
  return head_.timer().afterDelay(kRoundTime).then([this, processes = std::move(processes), waits]() mutable {
    return processes.empty() ? kj::Promise<void>(kj::READY_NOW) : ask(std::move(processes), waits);
  });
}

void DeadlockWatch::note_job_wait(JobWaiter waiter, const std::vector<JobId>& awaited, Time duration) {
  for (std::size_t i = 0; i < std::min(awaited.size(), kMaxNotedJobs); ++i)
    job_waits_[{waiter, awaited[i]}] = head_.now() + duration + kJobWaitRenewalTime;
}

void DeadlockWatch::decide(ClusterWaits waits) {
  std::erase_if(job_waits_, [&](const auto& entry) { return entry.second < head_.now(); });
  for (const auto& [jobs, until] : job_waits_) waits.awaited_jobs[jobs.first].insert(jobs.second);
  DeadlockTracker::Verdicts verdicts = tracker_.update(head_.core(), std::move(waits), head_.now());
  for (const Deadlock& deadlock : verdicts.to_report) report(deadlock);
  for (const Deadlock& deadlock : verdicts.to_break) fail_youngest_request(deadlock);
}

std::string DeadlockWatch::describe_for(JobId reader, const Deadlock& deadlock) const {
  const std::string* own = head_.core().owner_of(reader);
  return deadlock.describe([&](JobId job) {
    const std::string* owner = head_.core().owner_of(job);
    return own != nullptr && owner != nullptr && *own == *owner;
  });
}

std::string DeadlockWatch::as_warning(const Deadlock& deadlock, const std::string& cycle) const {
  if (deadlock.times_out)
    return fmt::format("deadlock: {}; it lasts until one of these waits times out", cycle);
  if (tracker_.timeout() == 0) return "deadlock: " + cycle;
  return fmt::format("deadlock: {}; the first of these waits fails after {}", cycle,
                     text::format_limit(std::chrono::milliseconds(tracker_.timeout())));
}

void DeadlockWatch::report(const Deadlock& deadlock) {
  log(Level::warning, as_warning(deadlock, deadlock.describe([](JobId) { return true; })));
  for (const auto& [id, name] : deadlock.jobs) {
    const JobRecord* program = head_.core().job(id);
    ClientOutbox* driver = program != nullptr && !program->ended ? head_.client(program->driver) : nullptr;
    if (driver == nullptr) continue;
    auto request = driver->client().deadlockRequest();
    request.setText(as_warning(deadlock, describe_for(id, deadlock)).c_str());
    head_.background(request.send().ignoreResult());
  }
}

void DeadlockWatch::fail_youngest_request(const Deadlock& deadlock) {
  const Deadlock::Request& youngest = deadlock.youngest;
  if (youngest.job) {
    std::string reason = fmt::format("a deadlock ({}) ended it", describe_for(youngest.job, deadlock));
    auto killed =
        head_.ask([&](RequestId request) { return JobEnd{request, youngest.job, reason, EndCause::killed}; });
    return head_.background(killed.ignoreResult());
  }
  ClientOutbox* peer = head_.client(youngest.process);
  if (peer == nullptr) return;
  auto request = peer->client().deadlockRequest();
  request.setText(
      ("deadlock: " + describe_for(head_.core().process(youngest.process)->job, deadlock)).c_str());
  request.setFails(true);
  request.setRequest(youngest.key);
  head_.background(request.send().ignoreResult());
}

std::vector<std::string> DeadlockWatch::warnings(const Visibility& visibility) const {
  auto is_visible = [&](JobId job) {
    const std::string* owner = head_.core().owner_of(job);
    return owner != nullptr && visibility.shows({*owner, job.value});
  };
  std::vector<std::string> all;
  for (const Deadlock* deadlock : tracker_.reported())
    if (std::ranges::any_of(deadlock->jobs, [&](const auto& entry) { return is_visible(entry.first); }))
      all.push_back(as_warning(*deadlock, deadlock->describe(is_visible)));
  return all;
}

std::string DeadlockWatch::warning_for(JobId job) const {
  for (const Deadlock* deadlock : tracker_.reported())
    if (deadlock->jobs.contains(job)) return as_warning(*deadlock, describe_for(job, *deadlock));
  return {};
}

}  // namespace troupe::gcs
