#include "runtime/supervisor/job_command.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>

#include <cerrno>
#include <cstdlib>

#include "core/os/affinity.h"
#include "core/os/job_cgroup.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/environment/container.h"
#include "runtime/group/nccl_settings.h"
#include "runtime/supervisor/job_environment.h"

namespace troupe::node_tasks {
namespace {

// Makes the kernel's OOM killer prefer the processes that start in its scope to the agent and the supervisor.
// Setting the score after the start would miss the children that a process starts at once.
class RaisedOomScore {
 public:
  RaisedOomScore() : file_(::open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC)) {
    if (file_ && ::read(file_.get(), before_, sizeof before_ - 1) > 0 && std::atoi(before_) < 500)
      is_raised_ = write_fully(file_.get(), "500");
  }
  ~RaisedOomScore() {
    if (is_raised_) write_fully(file_.get(), before_);
  }
  RaisedOomScore(const RaisedOomScore&) = delete;

 private:
  UniqueFd file_;
  char before_[16] = {};
  bool is_raised_ = false;
};

// The processes that start in its scope inherit the job's CPUs, while the supervisor keeps those of the node.
class JobAffinity {
 public:
  explicit JobAffinity(const std::vector<int>& cpus) : is_set_(!cpus.empty() && run_on_cpus(cpus)) {}
  ~JobAffinity() {
    if (is_set_) run_on_cpus(before_);
  }
  JobAffinity(const JobAffinity&) = delete;

 private:
  std::vector<int> before_ = own_cpus();
  bool is_set_;
};

bool is_script_without_interpreter(const Launch& launch, const std::string& program, const Error& error) {
  if (error.error_number != ENOEXEC) return false;
  FileAccessAs as_owner(launch.account);
  UniqueFd file(::open(program.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  char bytes[80];
  ssize_t count = file ? ::read(file.get(), bytes, sizeof bytes) : -1;
  if (count < 0) return false;
  std::string_view start(bytes, static_cast<std::size_t>(count));
  return !start.starts_with("#!") && start.find('\0') == std::string_view::npos;
}

// The variable would take precedence over NCCL's configuration files, so the node's choice is dropped if they
// have one.
void yield_to_nccl_configuration(std::vector<std::string>& environment) {
  std::vector<std::string> of_node =
      text::split(find_variable(environment, "TROUPE_JOB_VARIABLES").value_or(""), ',');
  bool is_default =
      std::ranges::count(of_node, "NCCL_SOCKET_IFNAME") > 0 && std::getenv("NCCL_SOCKET_IFNAME") == nullptr;
  if (is_default && nccl_interface_in_files(environment)) erase_variable(environment, "NCCL_SOCKET_IFNAME");
}

}  // namespace

Result<void> confine_task(const Launch& launch) {
  if (launch.cgroup.empty()) return {};
  double cpus = static_cast<double>(launch.cpu_units) / Resources::kOne;
  return JobCgroup(launch.cgroup)
      .apply({cpus, true, static_cast<std::uint64_t>(launch.memory_limit), launch.denied_devices});
}

Result<std::string> locate_command(Launch& launch) {
  if (launch.command.empty()) return Error(ErrorKind::invalid_argument, "the command is empty");
  std::string workdir = launch.tree.empty() ? launch.workdir : launch.tree_parent + kWorkDirectory;
  FileAccessAs as_owner(launch.account);
  if (::chdir(workdir.c_str()) != 0) {
    int number = errno;
    if (number != ENOENT && number != ENOTDIR)
      return system_error(
          number, fmt::format("cannot enter the working directory {} on node {}", workdir, launch.node_name));
    return Error(
        ErrorKind::not_found,
        fmt::format(
            "the working directory {} does not exist on node {}; submit with --upload-workdir to copy it",
            workdir, launch.node_name));
  }
  if (auto path = find_variable(launch.environment, "PATH"))
    ::setenv("PATH", path->c_str(), 1);
  else
    ::unsetenv("PATH");
  // The jobs of workflows and sweeps store the submitter's `troupe`, which an upgrade may have moved.
  if (std::string& program = launch.command.front(); launch.image.empty() && program.starts_with('/') &&
                                                     program.ends_with("/troupe") && !find_program(program))
    program = own_executable();
  yield_to_nccl_configuration(launch.environment);
  describe_environment(launch);
  auto wrapped = wrap_command(launch, workdir);
  if (!wrapped) return wrapped.error();
  launch.command = std::move(*wrapped);
  const std::string& name = launch.command.front();
  bool is_relative = name.find('/') != std::string::npos && name.front() != '/';
  return find_program(is_relative ? workdir + "/" + name : name);
}

Result<pid_t> start_job_process(const Launch& launch, const std::string& program, std::size_t index,
                                std::vector<std::pair<int, int>> streams) {
  SpawnOptions options;
  options.executable = program;
  options.arguments = launch.command;
  options.environment = launch.environment;
  const std::vector<std::string>& own = launch.processes.at(index);
  options.environment.insert(options.environment.end(), own.begin(), own.end());
  options.fds = std::move(streams);
  options.new_group = !launch.has_terminal;  // The supervisor's group is the terminal's foreground group.
  options.death_signal = SIGKILL;
  options.account = launch.account;
  if (!launch.cgroup.empty()) options.cgroups = JobCgroup(launch.cgroup).process_files();
  if (!launch.image.empty()) {
    options.environment = runtime_environment(std::move(options.environment));
    if (auto suitable = check_container_runtime(options); !suitable) return suitable.error();
  }
  for (auto [from, to] : options.fds) {
    if (launch.account) give_stream_to(*launch.account, from);
  }
  RaisedOomScore score;
  JobAffinity affinity(launch.cpus);
  auto pid = spawn_process(options);
  if (pid || !is_script_without_interpreter(launch, program, pid.error())) return pid;
  options.executable = "/bin/sh";
  options.arguments.front() = program;
  options.arguments.insert(options.arguments.begin(), "sh");
  return spawn_process(options);
}

}  // namespace troupe::node_tasks
