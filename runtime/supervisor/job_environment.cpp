#include "runtime/supervisor/job_environment.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "core/os/affinity.h"
#include "core/os/child_process.h"
#include "core/text/strings.h"
#include "runtime/agent/tasks/task_environment.h"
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

// These describe the files of the submitter's machine, so the image's own values apply.
bool describes_host(std::string_view name) {
  return name.starts_with("CONDA_") || name.starts_with("BASH_FUNC_") || name.starts_with("XDG_") ||
         text::is_one_of(name, {"PATH", "LD_LIBRARY_PATH", "LD_PRELOAD", "PYTHONHOME", "VIRTUAL_ENV", "HOME",
                                "TMPDIR", "SHELL", "PWD", "CUDA_HOME"});
}

std::string container_label(const Launch& launch) {
  return "troupe.task=" + find_variable(launch.environment, kTaskVariable).value_or("");
}

Words podman_command(const Launch& launch, const std::string& workdir, const Words& mounts) {
  Words words = {"podman",
                 "run",
                 "--rm",
                 "--interactive",
                 "--init",
                 "--network=host",
                 "--ipc=host",

                 "--log-driver=none",
                 "--security-opt=label=disable",
                 "--entrypoint=",
                 "--label=" + container_label(launch),
                 "--workdir=" + workdir};
  // A cgroup of the container's own would take it out of the job's, and would reset its affinity. Only crun
  // can do without one, and only root can be sure to have the cpuset controller.
  if (!launch.cgroup.empty())
    words.emplace_back("--cgroups=disabled");
  else if (::geteuid() == 0 && !launch.cpus.empty())
    words.push_back("--cpuset-cpus=" + cpu_list(launch.cpus));
  if (launch.has_terminal) words.emplace_back("--tty");
  if (launch.has_gpus) words.emplace_back("--device=nvidia.com/gpu=all");
  for (const std::string& path : mounts) words.push_back(fmt::format("--volume={0}:{0}", path));
  // Podman reads the values from its environment, so other users cannot see them in its arguments.
  for (const Words* entries : {&launch.environment, &launch.processes.front()}) {
    for (const std::string& entry : *entries) {
      if (std::string name = entry.substr(0, entry.find('=')); !describes_host(name))
        words.push_back("--env=" + name);
    }
  }
  append_words(words, {"--", launch.image});
  return words;
}

Words apptainer_command(const Launch& launch, const std::string& image, const std::string& workdir,
                        const Words& mounts) {
  Words words = {"apptainer", "exec", "--pwd", workdir};
  if (launch.has_gpus) words.emplace_back("--nv");
  for (const std::string& path : mounts) append_words(words, {"--bind", path});
  words.push_back(image);
  return words;
}

Result<Words> container_command(const Launch& launch, const std::string& workdir, const Words& mounts) {
  const std::string& image = launch.image;
  bool has_scheme = image.find("://") != std::string::npos;
  bool needs_apptainer = image.ends_with(".sif") || image.starts_with('/') || image.starts_with('.') ||
                         (has_scheme && !image.starts_with("docker://"));
  if (!needs_apptainer && find_program("podman")) return podman_command(launch, workdir, mounts);
  if (find_program("apptainer"))
    return apptainer_command(launch, needs_apptainer || has_scheme ? image : "docker://" + image, workdir,
                             mounts);
  return Error(
      ErrorKind::not_found,
      fmt::format("--image {} needs {}, which is not in the job's PATH on node {}; install it there, or "
                  "select another node with --label",
                  image, needs_apptainer ? "apptainer" : "podman or apptainer", launch.node_name));
}

}  // namespace

void describe_environment(Launch& launch) {
  // A job that another job has submitted has only its own options. --pip adds its part when it has run.
  for (const char* name : kDescriptionVariables) erase_variable(launch.environment, name);
  if (!launch.image.empty()) replace_variable(launch.environment, kImageVariable, launch.image);
  if (launch.tree.empty()) return;
  std::error_code ignored;
  replace_variable(launch.environment, kUploadVariable, launch.tree);
  replace_variable(launch.environment, kUploadPathVariable, std::filesystem::current_path(ignored).string());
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
  auto container = container_command(launch, workdir, {mounts.begin(), mounts.end()});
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
