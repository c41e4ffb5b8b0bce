#include "runtime/supervisor/job_environment.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "core/config/home.h"
#include "core/os/affinity.h"
#include "core/os/child_process.h"
#include "core/os/files.h"
#include "core/os/job_cgroup.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"
#include "runtime/environment/packages.h"

namespace troupe::node_tasks {
namespace {

using Words = std::vector<std::string>;

constexpr std::chrono::seconds kRemovalTimeout(10);
// An OCI hook inherits the job's CPUs from the runtime, and reads the container's PID from its input.
constexpr const char* kAffinityHook = R"hook({
  "version": "1.0.0", "when": {"always": true}, "stages": ["createRuntime"],
  "hook": {"path": "/bin/sh", "env": ["PATH=/usr/bin:/bin"], "args": ["sh", "-c",
    "taskset -p $(taskset -p $$ | sed 's/.* //') $(sed -n 's/.*\"pid\": *\\([0-9]*\\).*/\\1/p') >/dev/null"]}
})hook";

void append_words(Words& to, const Words& more) { to.insert(to.end(), more.begin(), more.end()); }

std::string environment_link(const Launch& launch, const std::string& cache) {
  return cache + "/task-" + find_variable(launch.environment, kTaskVariable).value_or("");
}

std::string container_label(const Launch& launch) {
  return "troupe.task=" + find_variable(launch.environment, kTaskVariable).value_or("");
}

// crun lets a container run on all CPUs, and only root can confine it with a cpuset. Returns a module of
// containers.conf, which adds the hook to those of the node.
Result<std::string> write_affinity_module(const Launch& launch) {
  auto cache = environment_cache(launch.owner_directory);
  if (!cache) return cache;
  const std::string directory = *cache + "/podman";
  const std::string module = directory + "/affinity.conf";
  Result<void> done = make_private_directory(directory);
  if (done) done = replace_file(directory + "/affinity.json", kAffinityHook, {.syncs = false});
  if (done)
    done = replace_file(module, fmt::format("[engine]\nhooks_dir = ['{}', {{append = true}}]\n", directory),
                        {.syncs = false});
  if (!done) return done.error();
  return module;
}

Result<Words> command_to_enter_image(const Launch& launch, const std::string& workdir,
                                     std::set<std::string> mounts) {
  Container container{launch.image,
                      workdir,
                      std::move(mounts),
                      launch.has_gpus ? Container::Gpus::required : Container::Gpus::none,
                      {"--interactive", "--init", "--label=" + container_label(launch)}};
  container.is_rootless = launch.account || ::geteuid() != 0;
  if (container.is_rootless)
    container.podman_options.emplace_back("--cgroups=disabled");
  else if (!launch.cpus.empty())
    container.podman_options.push_back("--cpuset-cpus=" + cpu_list(launch.cpus));
  const mode_t mask = ::umask(0);
  ::umask(mask);
  container.podman_options.push_back(fmt::format("--umask={:04o}", mask));
  if (launch.has_terminal) container.podman_options.emplace_back("--tty");
  Words variables = launch.environment;
  append_words(variables, launch.processes.front());
  // The supervisor runs the command with the job's PATH.
  auto command = container_command(container, variables, environment_value("PATH"));
  if (!command)
    return Error(command.error().kind,
                 fmt::format("{} on node {}; install it there, or select another node with --label",
                             command.error().message, launch.node_name));
  if (!is_rootless_podman(command->front(), launch.account) || launch.cpus.empty()) return command;
  auto module = write_affinity_module(launch);
  if (!module) return module.error();
  command->insert(command->begin() + 1, "--module=" + *module);
  return command;
}

}  // namespace

void describe_environment(Launch& launch) {
  // A job that another job has submitted has only its own options. --pip adds its part when it has run.
  for (const char* name : kDescriptionVariables) erase_variable(launch.environment, name);
  std::error_code ignored;
  const std::string workdir = std::filesystem::current_path(ignored);
  if (!launch.image.empty()) describe_container(launch.environment, launch.image, workdir);
  if (launch.tree.empty()) return;
  replace_variable(launch.environment, kUploadVariable, launch.tree);
  replace_variable(launch.environment, kUploadPathVariable, workdir);
}

Result<Words> wrap_command(const Launch& launch, const std::string& workdir) {
  Words command = launch.command;
  std::set<std::string> mounts = {std::filesystem::path(workdir + "/.").lexically_normal().parent_path()};
  if (!launch.requirements.empty()) {
    if (launch.image.empty() && !find_program("python3"))
      return Error(
          ErrorKind::not_found,
          fmt::format("--pip needs python3, which is not in the job's PATH on node {}", launch.node_name));
    auto cache = environment_cache(launch.owner_directory);
    if (!cache) return cache.error();
    command = requirements_command("python3");
    append_words(command, {launch.requirements, environment_link(launch, *cache), launch.image});
    append_words(command, launch.command);
    mounts.insert(*cache);
    if (launch.requirements.starts_with('/'))
      mounts.insert(std::filesystem::path(launch.requirements).parent_path());
  }
  if (launch.image.empty()) return command;
  if (auto temporary = find_variable(launch.environment, kPrivateTemporaryVariable)) {
    mounts.insert(*temporary);
    command.insert(command.begin(), {"env", "TMPDIR=" + *temporary});  // A container does not inherit TMPDIR.
  }
  auto container = command_to_enter_image(launch, workdir, std::move(mounts));
  if (container) append_words(*container, command);
  return container;
}

void release_environment(const Launch& launch) {
  if (launch.requirements.empty()) return;
  FileAccessAs as_owner(launch.account);
  if (auto cache = environment_cache(launch.owner_directory))
    ::unlink(environment_link(launch, *cache).c_str());
}

void remove_containers(const Launch& launch) {
  if (launch.image.empty()) return;
  auto podman = find_program("podman");
  if (!podman) return;
  auto child = ChildProcess::spawn(
      {.executable = *podman,
       .arguments = {"podman", "rm", "--force", "--time=0", "--filter=label=" + container_label(launch)},
       .environment = runtime_environment(launch.environment),
       .account = launch.account,
       .cgroups = launch.cgroup.empty() ? Words() : JobCgroup(launch.cgroup).process_files()});
  if (child) child->wait_for(kRemovalTimeout);
}

}  // namespace troupe::node_tasks
