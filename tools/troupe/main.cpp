// The `troupe` command.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string_view>

#include <filesystem>
#include "actors/support/settings/section.h"
#include "core/os/open_files.h"
#include "runtime/process/workers_folder.h"
#include "runtime/worker/worker_start.h"
#include "tools/troupe/command.h"
#include "tools/troupe/observe/commands.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

const Command kCommands[] = {
    {"head", "start a cluster's head on this machine", add_head},
    {"node", "add this machine to a cluster", add_node},
    {"run", "run a program on the current cluster, or on one of its own", add_run},
    {"local", "keep a cluster of its own for whoever started this", add_local},
    {"job", "run commands on the cluster, and hear of their end", add_job},
    {"queue", "show in which order jobs come, or say it", add_queue},
    {"sweep", "try many configurations of a program and find the best", add_sweep},
    {"model", "keep versions of trained models", add_model},
    {"serve", "answer HTTP requests with trained models", add_serve},
    {"status", "show the state of the cluster", add_status},
    {"dashboard", "print a link to the page that shows the cluster", add_dashboard},
    {"top", "show what nodes and actors use, live", add_top},
    {"events", "show what has ended, failed and restarted, and why", add_events},
    {"timeline", "write where the time went, for Perfetto", add_timeline},
    {"list", "list nodes, actors, jobs or objects", add_list},
    {"memory", "show what the nodes' object stores use", add_memory},
    {"logs", "show what an actor or a job has written", add_logs},
    {"kill", "end an actor, a job or a node", add_kill},
    {"drain", "make a node empty", add_drain},
    {"down", "end the cluster", add_down},
    {"bench", "measure this machine and Troupe on it", add_bench},
    {"simulate", "run a trace of jobs under the scheduler's policies, in simulated time", add_simulate},
    {"completion", "print a completion script for the shell", add_completion},
    {"version", "print the version", add_version},
};

using settings::suggestion;

int usage_error(const CLI::App& app, const std::string& message) {
  std::string name = app.get_name();
  for (const auto* above = app.get_parent(); above != nullptr; above = above->get_parent())
    name = above->get_name() + " " + name;
  std::fprintf(stderr, "%s: %s\nsee `%s --help`\n", name.c_str(), message.c_str(), name.c_str());
  return kUsage;
}

int parse_error(CLI::App& app, const CLI::ParseError& error) {
  auto chosen = app.get_subcommands();
  const CLI::App* deepest = &app;
  for (auto next = chosen; !next.empty(); next = deepest->get_subcommands()) deepest = next.front();
  const CLI::App& at = *deepest;
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success)) {
    std::fputs(at.help().c_str(), stdout);
    return kOk;
  }
  if (auto extras = app.remaining(true);
      dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr && !extras.empty()) {
    const auto& extra = extras.front();
    if (extra.rfind("-", 0) == 0) {
      auto name = extra.substr(0, extra.find('='));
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
  return usage_error(at, error.what());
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

int run_command(int argc, char** argv) {
  CLI::App app("Distributed actors in C++: runs and looks after a cluster.", "troupe");
  app.option_defaults()->always_capture_default();
  app.require_subcommand(0, 1);  // after it, "model" and "events" are words like others
  app.set_version_flag("--version", kVersion, "print the version");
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
  if (auto refused = refuse_unknown(args, app)) return *refused;
  drop_separator(args, app);
  std::reverse(args.begin(), args.end());  // as CLI11 wants them
  try {
    app.parse(args);
  } catch (const CLI::CallForVersion&) {
    std::printf("%s\n", kVersion);
    return kOk;
  } catch (const CLI::ParseError& error) {
    return parse_error(app, error);
  }
  for (auto& [sub, run] : runs) {
    if (!sub->parsed()) continue;
    try {
      return run();
    } catch (const UsageError& error) {
      return usage_error(*sub, error.what());
    } catch (const Failed& error) {
      std::fprintf(stderr, "troupe %s: %s\n", sub->get_name().c_str(), error.what());
      return kFailed;
    } catch (const std::exception& error) {
      std::fprintf(stderr, "troupe %s: unexpected error: %s\n", sub->get_name().c_str(), error.what());
      return kFailed;
    }
  }
  return usage_error(app, "no command was given");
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

ProgramArguments& program_arguments() {
  static ProgramArguments all;
  return all;
}

std::string similar_option(const CLI::App& app, const std::string& wrong) {
  std::vector<std::string> names;
  for (const auto* option : app.get_options()) {
    for (const auto& name : option->get_lnames()) names.push_back("--" + name);
  }
  return suggestion(wrong, names);
}

}  // namespace troupe::tools

int main(int argc, char** argv) {
  troupe::tools::program_arguments() = {argc, argv};
  // Sweeps and serving are programs of the cluster, and their workers are this executable too.
  bool is_worker =
      std::getenv(troupe::kRoleVariable) != nullptr && std::getenv(troupe::kLauncherVariable) == nullptr;
  std::string_view command = argc > 1 ? argv[1] : "";
  if (is_worker && (command == "sweep" || command == "serve" || command == "job"))
    troupe::Runtime(argc, argv);
  // The node agent starts workers of programs that cannot be forked through this executable.
  if (troupe::enter_worker_role()) return troupe::tools::kUsage;
  if (command != "run") troupe::allow_many_open_files();  // whose program may be anything
  troupe::tools::let_workers_begin_anywhere();
  return troupe::tools::run_command(argc, argv);
}
