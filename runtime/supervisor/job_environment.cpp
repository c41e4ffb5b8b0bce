#include "runtime/supervisor/job_environment.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "core/os/affinity.h"
#include "core/os/child_process.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/environment/container.h"
#include "runtime/environment/description.h"
#include "runtime/environment/packages.h"

namespace troupe::node_tasks {
namespace {

using Words = std::vector<std::string>;

constexpr std::chrono::seconds kRemovalTimeout(10);

void append_words(Words& to, const Words& more) { to.insert(to.end(), more.begin(), more.end()); }

std::string environment_link(const Launch& launch, const std::string& cache) {
  return cache + "/task-" + find_variable(launch.environment, kTaskVariable).value_or("");
}

std::string container_label(const Launch& launch) {
  return "troupe.task=" + find_variable(launch.environment, kTaskVariable).value_or("");
}

Result<Words> command_to_enter_image(const Launch& launch, const std::string& workdir,
                                     std::set<std::string> mounts) {
  Container container{launch.image,
                      workdir,
                      std::move(mounts),
                      launch.has_gpus ? Container::Gpus::required : Container::Gpus::none,
                      {"--interactive", "--init", "--label=" + container_label(launch)}};
  // A cgroup of the container's own would take it out of the job's, and would reset its affinity. Only crun
  // can do without one, and only root can be sure to have the cpuset controller.
  if (!launch.cgroup.empty())
    container.podman_options.emplace_back("--cgroups=disabled");
  else if (::geteuid() == 0 && !launch.cpus.empty())
    container.podman_options.push_back("--cpuset-cpus=" + cpu_list(launch.cpus));
  if (launch.has_terminal) container.podman_options.emplace_back("--tty");
  Words variables = launch.environment;
  append_words(variables, launch.processes.front());
  // The supervisor runs the command with the job's PATH.
  auto command = container_command(container, variables, environment_value("PATH"));
  if (command) return command;
  return Error(command.error().kind,
               fmt::format("{} on node {}; install it there, or select another node with --label",
                           command.error().message, launch.node_name));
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
       .environment = launch.environment,
       .account = launch.account});
  if (child) child->wait_for(kRemovalTimeout);
}

}  // namespace troupe::node_tasks
