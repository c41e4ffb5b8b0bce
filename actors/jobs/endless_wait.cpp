#include "actors/jobs/endless_wait.h"

#include <fmt/core.h>

#include <cstdlib>

#include "core/os/ancestors.h"
#include "core/os/process.h"
#include "runtime/waits/program_threads.h"
#include "runtime/worker/worker_start.h"

namespace troupe::jobs {
namespace {

constexpr std::chrono::seconds kLookInterval{1};

std::uint64_t number_in_variable(const char* name) {
  return std::strtoull(environment_value(name).c_str(), nullptr, 10);
}

// The job or the trial in which this process runs is blocked only if nothing else happens on the way up to
// its supervisor or worker. A wait in the background, or under timeout(1), therefore does not count.
BlockedWork find_blocked_work() {
  const bool is_trial = !environment_value("TROUPE_TRIAL_DIR").empty();
  const std::uint64_t job = number_in_variable("TROUPE_JOB"), worker = number_in_variable("TROUPE_PROCESS");
  if ((job == 0 && !is_trial) || !wakeups_of_blocked_threads({}, true)) return {};
  for (pid_t ancestor : ancestors_of_this_process()) {
    const std::vector<std::string> variables = initial_environment_of(ancestor);
    if (find_variable(variables, kRoleVariable)) return {.job = 0, .worker = is_trial ? worker : 0};
    if (worker == 0 && find_variable(variables, "TROUPE_JOB") != std::to_string(job)) return {.job = job};
    if (!only_waits_for_its_child(ancestor)) break;
  }
  return {};
}

}  // namespace

bool EndlessWait::await(HeadClient& client, std::chrono::milliseconds timeout) {
  if (auto now = std::chrono::steady_clock::now(); now >= next_look_) {
    blocked_ = find_blocked_work();
    next_look_ = now + kLookInterval;
  }
  const std::string previous = std::exchange(warning_, {});
  const bool have_finished = await_jobs(client, ids_, timeout, blocked_, &warning_);
  if (!warning_.empty() && warning_ != previous) fmt::print(stderr, "warning: {}\n", warning_);
  return have_finished;
}

}  // namespace troupe::jobs
