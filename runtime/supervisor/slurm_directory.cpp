#include "runtime/supervisor/slurm_directory.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>

#include "core/os/process.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

constexpr std::string_view kRestorePath =
    R"([[ -z ${TROUPE_SLURM_DIRECTORY-} || :$PATH: == *:"$TROUPE_SLURM_DIRECTORY"/bin:* ]] || PATH=$TROUPE_SLURM_DIRECTORY/bin:$PATH)";

}  // namespace

Result<void> prepare_slurm_directory(Launch& launch) {
  if (!launch.slurm) return {};
  const std::string executable = own_executable();
  const std::string directory = launch.tree_parent + kSlurmDirectory;
  FileAccessAs as_owner(launch.account);
  std::error_code error;
  std::filesystem::create_directories(directory + "/bin", error);
  if (error) return system_error(error.value(), "cannot create the directory " + directory);
  std::string own_variables = find_variable(launch.environment, "TROUPE_JOB_VARIABLES").value_or("");
  for (const char* name : slurm::kCommands) {
    std::string link = fmt::format("{}/bin/{}", directory, name);
    if (::symlink(executable.c_str(), link.c_str()) != 0 && errno != EEXIST)
      return system_error(errno, "cannot create the link " + link);
    // A login shell resets PATH, but Bash keeps exported functions.
    std::string function = fmt::format("BASH_FUNC_{}%%", name);
    replace_variable(launch.environment, function,
                     fmt::format("() {{ \"${}/bin/{}\" \"$@\"; }}", slurm::kDirectoryVariable, name));
    own_variables += "," + function;
  }
  // For the programs of a login shell, Bash restores PATH by reading this file after its profile.
  if (!find_variable(launch.environment, "BASH_ENV")) {
    if (auto written = replace_file(directory + "/restore_path", kRestorePath, {.syncs = false}); !written)
      return written;
    replace_variable(launch.environment, "BASH_ENV", directory + "/restore_path");
    own_variables += ",BASH_ENV";
  }
  // Snakemake removes most SLURM_ variables before it calls srun, which finds the job's in this file.
  std::string description;
  for (const std::string& entry : launch.environment)
    if (slurm::describes_allocation(entry)) description += entry + '\0';
  if (auto written = replace_file(directory + slurm::kAllocationFile, description, {.syncs = false});
      !written)
    return written;
  replace_variable(launch.environment, slurm::kDirectoryVariable, directory);
  replace_variable(launch.environment, "TROUPE_JOB_VARIABLES",
                   own_variables + "," + slurm::kDirectoryVariable);
  replace_variable(launch.environment, "PATH",
                   directory + "/bin:" +
                       find_variable(launch.environment, "PATH").value_or("/usr/local/bin:/usr/bin:/bin"));
  if (!launch.tree.empty())
    replace_variable(launch.environment, "SLURM_SUBMIT_DIR", launch.tree_parent + kWorkDirectory);
  if (launch.is_attached || launch.only_holds_node) return {};
  std::string& script = launch.command.at(launch.slurm->word);
  script = directory + "/slurm_script";
  return replace_file(script, launch.slurm->text, {.mode = 0700, .syncs = false});
}

void signal_steps(int signal, std::vector<pid_t> attached) {
  attached.push_back(::getpid());
  // Each srun passes on the signal that is the value of this one.
  for (pid_t pid : list_descendants(attached)) {
    if (auto name = read_file(fmt::format("/proc/{}/comm", pid)); name && *name == "srun\n")
      ::sigqueue(pid, SIGURG, {.sival_int = signal});
  }
}

}  // namespace troupe::node_tasks
