// troupe sweep run --detach, troupe sweep resume --detach
#include <fcntl.h>
#include <fmt/core.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "actors/sweep/driver.h"
#include "actors/sweep/folder.h"
#include "actors/sweep/view.h"
#include "core/os/fd.h"
#include "core/os/process.h"
#include "runtime/process/own_cluster.h"
#include "tools/troupe/job/visit.h"
#include "tools/troupe/sweep/conduct.h"

extern char** environ;

namespace troupe::tools {
namespace {

constexpr std::chrono::seconds kStartTimeout{20};

// These describe the submitting process or its cluster. The job gets its own.
bool is_troupe_variable(std::string_view entry) {
  return entry.starts_with("TROUPE_") || entry.starts_with("CUDA_VISIBLE_DEVICES=");
}

void submit_sweep(const std::string& directory, const std::optional<std::string>& head) {
  sweep::Plan plan = sweep::Onlooker(directory).plan();
  JobVisit visit(head);
  jobs::JobPlan job;
  job.name = "sweep-" + std::filesystem::path(directory).filename().string();
  job.command = {own_executable(), "sweep", "resume", directory};
  job.folder = directory;
  job.node = sweep::node_with_access(directory, {});
  job.cpus = 0;

  job.notice_ms = std::chrono::milliseconds(plan.grace_period + std::chrono::seconds(25)).count();
  for (char** entry = environ; *entry != nullptr; ++entry)
    if (!is_troupe_variable(*entry)) job.environment.emplace_back(*entry);
  (void)visit.submit(job);
  fmt::print("the sweep runs as job {0}; `troupe job logs {0}` shows its output\n", visit.number());
}

void start_in_background(const std::string& directory) {
  std::string log = directory + "/log";
  UniqueFd output(::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
  UniqueFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!output) throw Failed(system_error(errno, "cannot write " + log));
  auto setsid = find_program("setsid");
  if (!setsid) throw Failed(setsid.error());
  SpawnOptions options;
  options.executable = *setsid;
  options.arguments = {"setsid", own_executable(), "sweep", "resume", directory};
  options.environment = overlay_environment({}, {});
  options.fds = {{input.get(), 0}, {output.get(), 1}, {output.get(), 2}};
  options.new_group = false;  // Otherwise, setsid would fork.
  auto pid = spawn_process(options);
  if (!pid) throw Failed(pid.error());
  fmt::print("no cluster is running, so the sweep runs as process {} on this machine; its output is in {}\n",
             *pid, log);
}

// Commands such as `status` and `stop` should find the sweep running. A job may have to wait for a node,
// though.
void wait_for_start(const std::string& directory, std::filesystem::file_time_type before) {
  auto end = std::chrono::steady_clock::now() + kStartTimeout;
  while (std::filesystem::last_write_time(sweep::journal_of(directory)) == before) {
    if (std::chrono::steady_clock::now() > end)
      return fmt::print("no trial has started within {}s; see the sweep's output for the reason\n",
                        kStartTimeout.count());
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

}  // namespace

int detach(const std::string& folder, const std::optional<std::string>& head) {
  std::string directory = std::filesystem::canonical(folder).string();
  (void)sweep::lock_sweep(directory);  // It throws if the sweep is running.
  if (sweep::Onlooker(directory).view().over) return conduct(folder, head);
  auto before = std::filesystem::last_write_time(sweep::journal_of(directory));
  if (!head && OwnCluster::is_needed()) {
    start_in_background(directory);
  } else {
    submit_sweep(directory, head);
  }
  wait_for_start(directory, before);
  fmt::print("watch it with `troupe sweep status --watch {0}`, and stop it with `troupe sweep stop {0}`\n",
             folder);
  return kOk;
}

}  // namespace troupe::tools
