// troupe sweep run --detach, troupe sweep resume --detach
#include <fcntl.h>
#include <fmt/core.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "actors/jobs/environment.h"
#include "actors/jobs/submission.h"
#include "actors/sweep/controller/view.h"
#include "actors/sweep/driver.h"
#include "actors/sweep/storage/directory.h"
#include "core/base/labels.h"
#include "core/os/fd.h"
#include "core/os/process.h"
#include "runtime/process/own_cluster.h"
#include "tools/troupe/sweep/execute.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

constexpr std::chrono::seconds kStartTimeout{20};

// Only a program of the cluster can run the check on the nodes.
std::string find_node_with_access(const std::string& directory, const std::optional<std::string>& head) {
  Runtime runtime(program_arguments().count, program_arguments().values, {},
                  RuntimeOptions().head(head.value_or("")).own_cluster(false));
  return sweep::node_with_access(directory, {});
}

void submit_sweep(const std::string& directory, const std::optional<std::string>& head) {
  sweep::Plan plan = sweep::JournalReader(directory).plan();
  JobSpec spec;
  spec.name = "sweep-" + std::filesystem::path(directory).filename().string();
  spec.command = {own_executable(), "sweep", "resume", directory};
  spec.workdir = directory;
  spec.grace = std::chrono::milliseconds(plan.grace_period + std::chrono::seconds(25)).count();
  jobs::inherit_environment(spec, {});
  if (std::string node = find_node_with_access(directory, head); !node.empty())
    jobs::require_label(spec, name_label(node));
  jobs::JobSession session(head);
  fmt::print("the sweep runs as job {0}; `troupe job logs {0}` shows its output\n",
             jobs::submit_job(session, {spec}).id);
}

void start_in_background(const std::string& directory) {
  std::string log = directory + "/log";
  UniqueFd output(::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
  UniqueFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!output) throw Failed(system_error(errno, "cannot write " + log));
  SpawnOptions options;
  options.executable = own_executable();
  options.arguments = {own_executable(), "sweep", "resume", directory};
  options.environment = overlay_environment({}, {});
  options.fds = {{input.get(), 0}, {output.get(), 1}, {output.get(), 2}};
  options.new_session = true;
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

int detach(const std::string& given_path, const std::optional<std::string>& head) {
  std::string directory = std::filesystem::canonical(given_path).string();
  (void)sweep::lock_sweep(directory);  // It throws if the sweep is running.
  if (sweep::JournalReader(directory).view().over) return execute_sweep(given_path, head);
  auto before = std::filesystem::last_write_time(sweep::journal_of(directory));
  if (!head && OwnCluster::is_needed()) {
    start_in_background(directory);
  } else {
    submit_sweep(directory, head);
  }
  wait_for_start(directory, before);
  fmt::print("watch it with `troupe sweep status --watch {0}`, and stop it with `troupe sweep stop {0}`\n",
             given_path);
  return kOk;
}

}  // namespace troupe::tools
