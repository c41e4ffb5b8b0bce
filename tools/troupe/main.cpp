// The `troupe` command.
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string_view>
#include <tuple>

#include <filesystem>
#include "actors/serve/process/make_processes.h"
#include "actors/workflow/attempt.h"
#include "actors/workflow/controller.h"
#include "core/base/version.h"
#include "core/os/open_files.h"
#include "runtime/agent/stage_process.h"
#include "runtime/agent/tasks/launch.h"
#include "runtime/process/worker_directory.h"
#include "runtime/supervisor/replica_supervisor.h"
#include "runtime/supervisor/supervise.h"
#include "runtime/worker/worker_start.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/parse.h"
#include "tools/troupe/command.h"
#include "tools/troupe/doctor/cluster_checks.h"
#include "tools/troupe/eval/commands.h"
#include "tools/troupe/gpu_check/actor_checks.h"
#include "tools/troupe/observe/commands.h"
#include "tools/troupe/slurm/commands.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

const Command kClusterCommands[] = {
    {"head", "start the head of a cluster on this machine", add_head, true},
    {"node", "add this machine to a cluster as a node", add_node, true},
    {"down", "shut down the cluster", add_down},
    {"drain", "stop scheduling work on a node, and optionally evict its work", add_drain},
    {"kill", "terminate an actor, a program, a job or a node", add_kill},
};
const Command kJobCommands[] = {
    {"run", "run a program on the current cluster or on a temporary one", add_run},
    {"durable", "list, export, restore and delete the state of durable actors", add_durable},
    {"job", "submit and manage batch jobs", add_job},
    {"files", "list and fetch the files that jobs and applications have left in temporary directories",
     add_files},
    {"queue", "list and configure scheduling queues", add_queue},
    {"workflow", "run jobs that depend on each other's files", add_workflow},
    {"slurm", "provide sbatch, squeue and Slurm's other commands on this machine", add_slurm},
};
const Command kLearningCommands[] = {
    {"data", "prepare, inspect and export datasets", add_data},
    {"train", "fine-tune or pretrain a language model", add_train},
    {"eval", "evaluate a language model with lm-evaluation-harness", add_eval},
    {"plan", "estimate the memory, speed and cost of a training", add_plan},
    {"checkpoint", "list and export the checkpoints of a training", add_checkpoint},
    {"sweep", "run and inspect hyperparameter sweeps", add_sweep},
    {"model", "manage the model registry on this machine", add_model},
    {"serve", "serve models over HTTP and gRPC", add_serve},
};
const Command kMonitoringCommands[] = {
    {"status", "show the state of the cluster", add_status},
    {"list", "list nodes, actors, programs or objects", add_list},
    {"top", "show the live resource usage of nodes, batch jobs and actors", add_top},
    {"logs", "show the output of an actor, a program or a job", add_logs},
    {"events", "show exits, failures and restarts with their causes", add_events},
    {"memory", "show the object store usage of each node", add_memory},
    {"stack", "show the stack traces of an actor or a driver", add_stack},
    {"timeline", "export a timeline trace for Perfetto", add_timeline},
    {"dashboard", "print a login link for the web dashboard", add_dashboard},
};
const Command kAdministrationCommands[] = {
    {"user", "manage users and their tokens, and share jobs", add_user},
    {"audit", "show who submitted, stopped, deployed or changed what", add_audit},
    {"backup", "write the state of a running cluster to a file", add_backup},
    {"restore", "restore the head's state from a backup", add_restore},
    {"doctor", "check the GPU, system and network setup of a machine or cluster", add_doctor},
    {"gpu-check", "test the GPUs of a machine or cluster, and measure their bandwidth", add_gpu_check},
    {"simulate", "replay a job trace under different scheduling policies", add_simulate},
};
const Command kOtherCommands[] = {
    {"bench", "run Troupe's benchmarks on this machine", add_bench},
    {.name = "completion",
     .help = "print a shell completion script",
     .add = add_completion,
     .needs_all_commands = true},
    {"version", "print the version", add_version},
};
const Command kInternalCommands[] = {
    {"local", "run a temporary cluster for the calling process", add_local, true},
};

// The help omits the commands without a heading.
const std::pair<const char*, std::span<const Command>> kSections[] = {
    {"Cluster", kClusterCommands},
    {"Programs and jobs", kJobCommands},
    {"Machine learning", kLearningCommands},
    {"Monitoring", kMonitoringCommands},
    {"Administration", kAdministrationCommands},
    {"Other", kOtherCommands},
    {"", kInternalCommands},
};

// Returns the exit status of a successful command. It fails if a file did not receive the whole output, for
// example on a full disk. The reader of a pipe or a terminal may leave early.
int finish_output(const std::string& command) {
  struct stat output{};
  if (::fstat(STDOUT_FILENO, &output) != 0 || S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode))
    return kOk;
  if (::isatty(STDOUT_FILENO) != 0 || errno == EIO) return kOk;  // EIO means a terminal that has hung up.
  bool is_flushed = std::fflush(stdout) == 0;
  if (is_flushed && std::ferror(stdout) == 0) return kOk;
  std::fprintf(stderr, "%s: cannot write the output, although any changes were applied: %s\n",
               command.c_str(), is_flushed ? "check whether the disk is full" : std::strerror(errno));
  return kFailed;
}

// Returns the only command that this command line needs, or null if it needs all. Describing all commands
// takes longer than running most of them.
const Command* only_command(int argc, char** argv) {
  if (argc < 2) return nullptr;
  for (const auto& [heading, commands] : kSections)
    for (const auto& command : commands)
      if (std::string_view(command.name) == argv[1]) return command.needs_all_commands ? nullptr : &command;
  return nullptr;
}

int run_command(int argc, char** argv) {
  App app("troupe", "Troupe runs distributed C++ actors, jobs, sweeps and model serving on a cluster.",
          troupe::version());
  set_help(app, {.notes = {"Run `troupe SUBCOMMAND --help` for the options of a subcommand.",
                           "A DURATION is a value such as 90 (seconds), 500ms, 5min, 1h30m or 01:30:00.",
                           "A SIZE is a value such as 8GiB or 8Gi (powers of 1024) or 8GB (powers of 1000)."},
                 .examples = {"troupe run ./my_program", "troupe job submit --gpus 1 -- python3 train.py",
                              "troupe status"}});
  app.allow_one_subcommand();  // after it, "model" and "events" are words like others
  std::vector<std::tuple<App*, Run, bool>> runs;
  const Command* only = only_command(argc, argv);
  for (const auto& [heading, commands] : kSections) {
    for (const auto& command : commands) {
      if (only != nullptr && only != &command) continue;
      auto* sub = &app.add_subcommand(command.name, command.help);
      set_heading(*sub, heading);
      runs.emplace_back(sub, command.add(*sub), command.is_server);
    }
  }
  if (argc < 2) {
    std::fputs(app.help().c_str(), stderr);
    return kUsage;
  }
  if (auto status = parse_command_line(app, {argv + 1, argv + argc}))
    return *status == kOk ? finish_output("troupe") : *status;
  for (auto& [sub, run, is_server] : runs) {
    if (!sub->parsed()) continue;
    try {
      int status = run();
      if (status != kOk || is_server) return status;
      return finish_output("troupe " + sub->get_name());
    } catch (const UsageError& error) {
      return report_usage_error(selected_command(app), error.what());
    } catch (const jobs::InvalidOption& error) {
      return report_usage_error(selected_command(app), error.error().message);
    } catch (const Failure& failure) {
      std::fprintf(stderr, "troupe %s: %s\n", sub->get_name().c_str(), failure.error().message.c_str());
      return kFailed;
    } catch (const Failed& error) {
      std::fprintf(stderr, "troupe %s: %s\n", sub->get_name().c_str(), error.what());
      return kFailed;
    } catch (const std::exception& error) {
      // fmt::print() throws if a write fails.
      const char* kind = std::ferror(stdout) != 0 ? "cannot write the output" : "unexpected error";
      std::fprintf(stderr, "troupe %s: %s: %s\n", sub->get_name().c_str(), kind, error.what());
      return kFailed;
    }
  }
  std::fputs(app.help().c_str(), stderr);
  return kUsage;
}

// Nodes need not have the folder in which a command is typed, and gateways outlive it.
void let_workers_begin_anywhere() {
  worker_directory() = "/";
  for (const char* name : {"TROUPE_HOME", "TROUPE_BLOBS", "TMPDIR"}) {
    std::error_code gone;
    const char* given = std::getenv(name);
    if (given != nullptr && *given != 0) ::setenv(name, std::filesystem::absolute(given, gone).c_str(), 1);
  }
}

}  // namespace
}  // namespace troupe::tools

int main(int argc, char** argv) {
  if (auto status = troupe::tools::run_slurm_command({argv, argv + argc})) return *status;
  std::string_view command = argc > 1 ? argv[1] : "";
  if (command == troupe::node_tasks::kSuperviseArgument)
    return troupe::node_tasks::serve_supervisor_requests();
  if (command == troupe::kStageArgument) return troupe::serve_stage_request();
  if (command == troupe::serve::kReplicaSupervisorArgument)
    return troupe::supervise_replica({argv + 2, argv + argc});
  if (command == troupe::workflow::kControllerArgument)
    return troupe::workflow::control_workflow({argv + 2, argv + argc});
  if (command == troupe::workflow::kAttemptArgument) return troupe::workflow::start_attempt(argv + 2);
  troupe::tools::program_arguments() = {argc, argv};
  // Sweeps, serving and data pipelines are programs of the cluster, and their workers are this executable
  // too.
  bool is_worker =
      std::getenv(troupe::kRoleVariable) != nullptr && std::getenv(troupe::kLauncherVariable) == nullptr;
  if (is_worker && (command == "sweep" || command == "serve" || command == "job" || command == "data"))
    troupe::Runtime(argc, argv);
  if (is_worker && command == "doctor") troupe::tools::host_doctor_actors(argc, argv);
  if (is_worker && command == "gpu-check") troupe::gpu_check::host_actors(argc, argv);
  // The node agent starts workers of programs that cannot be forked through this executable.
  if (troupe::enter_worker_role()) return troupe::tools::kUsage;
  if (command != "run") troupe::allow_many_open_files();  // whose program may be anything
  troupe::tools::let_workers_begin_anywhere();
  return troupe::tools::run_command(argc, argv);
}
