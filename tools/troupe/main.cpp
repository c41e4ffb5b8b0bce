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
#include <utility>

#include <filesystem>
#include "actors/serve/model/process/make_processes.h"
#include "actors/support/settings/section.h"
#include "core/base/version.h"
#include "core/os/open_files.h"
#include "runtime/agent/stage_process.h"
#include "runtime/agent/tasks/launch.h"
#include "runtime/process/workers_folder.h"
#include "runtime/worker/worker_start.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/command.h"
#include "tools/troupe/doctor/cluster_checks.h"
#include "tools/troupe/observe/commands.h"
#include "tools/troupe/serve/keeper.h"
#include "tools/troupe/supervisor/supervise.h"
#include "tools/troupe/workflow/controller.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

const Command kCommands[] = {
    {"head", "start the head of a cluster on this machine", add_head},
    {"node", "add this machine to a cluster as a node", add_node},
    {"run", "run a program on the current cluster or on a temporary one", add_run},
    {"local", "run a temporary cluster for the calling process", add_local},
    {"job", "submit and manage batch jobs", add_job},
    {"queue", "list and configure scheduling queues", add_queue},
    {"user", "manage users and their tokens, and share jobs", add_user},
    {"audit", "show who submitted, stopped, deployed or changed what", add_audit},
    {"sweep", "run and inspect hyperparameter sweeps", add_sweep},
    {"data", "prepare, inspect and export datasets", add_data},
    {"train", "fine-tune or pretrain a language model", add_train},
    {"plan", "estimate the memory, speed and cost of a training", add_plan},
    {"workflow", "run jobs that depend on each other's files", add_workflow},
    {"checkpoint", "list and export the checkpoints of a training", add_checkpoint},
    {"model", "manage the model registry on this machine", add_model},
    {"serve", "serve models over HTTP and gRPC", add_serve},
    {"status", "show the state of the cluster", add_status},
    {"dashboard", "print a login link for the web dashboard", add_dashboard},
    {"top", "show the live resource usage of nodes and actors", add_top},
    {"events", "show exits, failures and restarts with their causes", add_events},
    {"timeline", "export a timeline trace for Perfetto", add_timeline},
    {"list", "list nodes, actors, jobs or objects", add_list},
    {"memory", "show the object store usage of each node", add_memory},
    {"logs", "show the output of an actor or a job", add_logs},
    {"stack", "show the stack traces of an actor or a driver", add_stack},
    {"kill", "terminate an actor, a job or a node", add_kill},
    {"drain", "stop scheduling work on a node, and optionally evict its work", add_drain},
    {"down", "shut down the cluster", add_down},
    {"doctor", "check the GPU, system and network setup of a machine or cluster", add_doctor},
    {"bench", "run Troupe's benchmarks on this machine", add_bench},
    {"simulate", "replay a job trace under different scheduling policies", add_simulate},
    {"completion", "print a shell completion script", add_completion},
    {"version", "print the version", add_version},
};

using settings::suggestion;

int usage_error(const CLI::App& app, const std::string& message) {
  std::string name = command_path(app);
  std::fprintf(stderr, "%s: %s\nsee `%s --help`\n", name.c_str(), message.c_str(), name.c_str());
  return kUsage;
}

const CLI::App& selected_command(const CLI::App& app) {
  auto chosen = app.get_subcommands();
  return chosen.empty() ? app : selected_command(*chosen.front());
}

// Rewords the messages of CLI11 that mention its internal types or counts.
std::string describe_error(const CLI::App& app, const CLI::ParseError& error) {
  std::string message = error.what();
  if (dynamic_cast<const CLI::ConversionError*>(&error) != nullptr) {
    // Options with a value have validators, so this is a flag, as in --json=maybe.
    for (const CLI::Option* flag : app.get_options()) {
      if (flag->empty() || message.find(flag->get_name() + " = ") == std::string::npos) continue;
      return fmt::format("{} takes no value, got \"{}\"", flag->get_name(), flag->results().back());
    }
  }
  if (dynamic_cast<const CLI::ArgumentMismatch*>(&error) == nullptr) return message;
  const CLI::Option* option = app.get_option_no_throw(message.substr(0, message.find(':')));
  if (option == nullptr) return message;
  int max = option->get_expected_max();
  if (message.ends_with(" missing") || std::cmp_less_equal(option->count(), max))
    return fmt::format("{0} requires a value: {0} {1}", option->get_name(), option->get_option_text());
  return fmt::format("{} takes {}, got \"{}\"", option->get_name(),
                     max == 1 ? "one value" : fmt::format("at most {} values", max),
                     CLI::detail::join(option->results(), "\", \""));
}

int parse_error(CLI::App& app, const CLI::ParseError& error) {
  auto chosen = app.get_subcommands();
  const CLI::App& at = selected_command(app);
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success)) {
    std::fputs(at.help().c_str(), stdout);
    return kOk;
  }
  if (auto extras = app.remaining(true);
      dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr && !extras.empty()) {
    const auto& extra = extras.front();
    if (extra.rfind("-", 0) == 0) {
      auto name = extra.substr(0, extra.find('='));
      if (at.get_option_no_throw(name) != nullptr)
        return usage_error(at, fmt::format("{} must come after `{}`", name, command_path(at)));
      return usage_error(at, "unknown option " + name + similar_option(at, name));
    }
    std::vector<std::string> names;
    for (const auto& command : kCommands) names.push_back(command.name);
    if (chosen.empty()) return usage_error(at, "unknown command " + extra + suggestion(extra, names));
    names.clear();
    for (const auto* sub : at.get_subcommands([](const CLI::App*) { return true; }))
      names.push_back(sub->get_name());
    if (!names.empty()) return usage_error(at, "unknown command " + extra + suggestion(extra, names));
    return usage_error(at, "unexpected argument " + extra);
  }
  return usage_error(at, describe_error(at, error));
}

// The first word that should name a command, and does not: CLI11 would take it for something else.
std::optional<int> refuse_unknown(const std::vector<std::string>& args, const CLI::App& app) {
  const CLI::App* at = &app;
  for (const std::string& word : args) {
    auto all = at->get_subcommands([](const CLI::App*) { return true; });
    if (all.empty() || word.empty() || word[0] == '-') return std::nullopt;
    std::vector<std::string> names;
    for (const auto* one : all) names.push_back(one->get_name());
    auto found = std::find(names.begin(), names.end(), word);
    if (found == names.end()) return usage_error(*at, "unknown command " + word + suggestion(word, names));
    at = all[static_cast<std::size_t>(found - names.begin())];
  }
  return std::nullopt;
}

// `troupe run --nodes 2 -- PROGRAM`: CLI11 would end the subcommand at the separator, which says nothing new.
void drop_separator(std::vector<std::string>& args, const CLI::App& app) {
  const CLI::App* sub = &app;
  std::size_t at = 0;
  while (at < args.size()) {
    auto named = sub->get_subcommands([&](const CLI::App* one) { return one->get_name() == args[at]; });
    if (named.empty()) break;
    sub = named[0];
    ++at;
  }
  if (!sub->get_prefix_command()) return;
  for (std::size_t i = at; i < args.size() && args[i].rfind("-", 0) == 0; ++i) {
    if (args[i] == "--") {
      args.erase(args.begin() + static_cast<std::ptrdiff_t>(i));
      return;
    }
    const auto* option = args[i].find('=') == std::string::npos ? sub->get_option_no_throw(args[i]) : nullptr;
    if (option != nullptr && option->get_expected_min() > 0) ++i;
  }
}

// Returns the exit status of a successful command. It fails if a file did not receive the whole output, for
// example on a full disk. The reader of a pipe or a terminal may leave early.
int finish_output(const std::string& command) {
  struct stat output {};
  if (::fstat(STDOUT_FILENO, &output) != 0 || S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode))
    return kOk;
  if (::isatty(STDOUT_FILENO) != 0 || errno == EIO) return kOk;  // EIO means a terminal that has hung up.
  bool is_flushed = std::fflush(stdout) == 0;
  if (is_flushed && std::ferror(stdout) == 0) return kOk;
  std::fprintf(stderr, "%s: cannot write the output, although any changes were applied: %s\n",
               command.c_str(), is_flushed ? "check whether the disk is full" : std::strerror(errno));
  return kFailed;
}

// The output of a server is only its log, so losing it is not a failure.
bool is_server_command(const std::string& name) {
  return name == "head" || name == "node" || name == "local";
}

int run_command(int argc, char** argv) {
  CLI::App app("Troupe runs distributed C++ actors, jobs, sweeps and model serving on a cluster.", "troupe");
  app.set_help_flag("-h,--help", "print this help");
  set_help(app, {.notes = {"Run `troupe SUBCOMMAND --help` for the options of a subcommand.",
                           "A DURATION is a value such as 90 (seconds), 500ms, 5min, 1h30m or 01:30:00.",
                           "A SIZE is a value such as 8GiB or 8Gi (powers of 1024) or 8GB (powers of 1000)."},
                 .examples = {"troupe run ./my_program", "troupe job submit --gpus 1 -- python3 train.py",
                              "troupe status"}});
  app.require_subcommand(0, 1);  // after it, "model" and "events" are words like others
  app.set_version_flag("--version", troupe::version(), "print the version");
  std::vector<std::pair<CLI::App*, Run>> runs;
  for (const auto& command : kCommands) {
    auto* sub = app.add_subcommand(command.name, command.help);
    runs.emplace_back(sub, command.add(*sub));
  }
  if (argc < 2) {
    std::fputs(app.help().c_str(), stderr);
    return kUsage;
  }
  std::vector<std::string> args(argv + 1, argv + argc);
  if (args.front() == "help") {
    args.erase(args.begin());
    args.emplace_back("--help");
  }
  if (auto refused = refuse_unknown(args, app)) return *refused;
  drop_separator(args, app);
  std::reverse(args.begin(), args.end());  // as CLI11 wants them
  try {
    app.parse(args);
  } catch (const CLI::CallForVersion&) {
    std::printf("%s\n", troupe::version());
    return finish_output("troupe");
  } catch (const CLI::ParseError& error) {
    int status = parse_error(app, error);
    return status == kOk ? finish_output("troupe") : status;
  }
  for (auto& [sub, run] : runs) {
    if (!sub->parsed()) continue;
    try {
      int status = run();
      if (status != kOk || is_server_command(sub->get_name())) return status;
      return finish_output("troupe " + sub->get_name());
    } catch (const UsageError& error) {
      return usage_error(selected_command(app), error.what());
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
  workers_folder() = "/";
  for (const char* name : {"TROUPE_HOME", "TROUPE_BLOBS", "TMPDIR"}) {
    std::error_code gone;
    const char* given = std::getenv(name);
    if (given != nullptr && *given != 0) ::setenv(name, std::filesystem::absolute(given, gone).c_str(), 1);
  }
}

}  // namespace
}  // namespace troupe::tools

int main(int argc, char** argv) {
  std::string_view command = argc > 1 ? argv[1] : "";
  if (command == troupe::node_tasks::kSuperviseArgument)
    return troupe::node_tasks::serve_supervisor_requests();
  if (command == troupe::kStageArgument) return troupe::serve_stage_request();
  if (command == troupe::serve::kKeeperArgument) return troupe::tools::keep_replica({argv + 2, argv + argc});
  if (command == troupe::tools::kControllerArgument)
    return troupe::tools::control_workflow({argv + 2, argv + argc});
  troupe::tools::program_arguments() = {argc, argv};
  // Sweeps, serving and data pipelines are programs of the cluster, and their workers are this executable
  // too.
  bool is_worker =
      std::getenv(troupe::kRoleVariable) != nullptr && std::getenv(troupe::kLauncherVariable) == nullptr;
  if (is_worker && (command == "sweep" || command == "serve" || command == "job" || command == "data"))
    troupe::Runtime(argc, argv);
  if (is_worker && command == "doctor") troupe::tools::host_doctor_actors(argc, argv);
  // The node agent starts workers of programs that cannot be forked through this executable.
  if (troupe::enter_worker_role()) return troupe::tools::kUsage;
  if (command != "run") troupe::allow_many_open_files();  // whose program may be anything
  troupe::tools::let_workers_begin_anywhere();
  return troupe::tools::run_command(argc, argv);
}
