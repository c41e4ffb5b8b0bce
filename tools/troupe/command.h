// The parts of the `troupe` command. Each subcommand lies in a file of its own and is named in the table of
// main.cpp.
#pragma once

#include <CLI/CLI.hpp>

#include <functional>
#include <span>
#include <string>

#include "core/base/error.h"

namespace troupe::tools {

inline constexpr int kOk = 0, kFailed = 1, kUsage = 2;

// What runs once the arguments were parsed; its result is the exit status. Throws UsageError, or Failed.
using Run = std::function<int()>;

struct Command {
  const char* name;
  const char* help;
  Run (*add)(CLI::App& app);  // adds its options to `app`, the subcommand
};

// One clear line, exit status 1.
struct Failed : std::runtime_error {
  explicit Failed(const std::string& message) : std::runtime_error(message) {}
  explicit Failed(const Error& error) : std::runtime_error(error.message) {}
};
// One clear line and a hint at --help, exit status 2.
struct UsageError : std::runtime_error {
  explicit UsageError(const std::string& message) : std::runtime_error(message) {}
  explicit UsageError(const Error& error) : std::runtime_error(error.message) {}
};

// What main was called with, for commands that are programs of a cluster themselves.
struct ProgramArguments {
  int count = 0;
  char** values = nullptr;
};
ProgramArguments& program_arguments();

// "; did you mean --cpus?", or nothing where no option of `app` is like it.
std::string similar_option(const CLI::App& app, const std::string& wrong);

Run add_head(CLI::App& app);
Run add_dashboard(CLI::App& app);
Run add_node(CLI::App& app);
Run add_run(CLI::App& app);
Run add_local(CLI::App& app);
Run add_status(CLI::App& app);
Run add_list(CLI::App& app);
Run add_memory(CLI::App& app);
Run add_logs(CLI::App& app);
Run add_kill(CLI::App& app);
Run add_down(CLI::App& app);
Run add_completion(CLI::App& app);
Run add_version(CLI::App& app);
Run add_bench(CLI::App& app);
Run add_sweep(CLI::App& app);
Run add_data(CLI::App& app);
Run add_train(CLI::App& app);
Run add_plan(CLI::App& app);
Run add_workflow(CLI::App& app);
Run add_checkpoint(CLI::App& app);
Run add_model(CLI::App& app);
Run add_serve(CLI::App& app);
Run add_job(CLI::App& app);
Run add_queue(CLI::App& app);
Run add_user(CLI::App& app);
Run add_audit(CLI::App& app);
Run add_drain(CLI::App& app);
Run add_doctor(CLI::App& app);
Run add_simulate(CLI::App& app);

// A command that has commands of its own, which throw Failure too.
Run add_family(CLI::App& app, std::span<const Command> commands);

}  // namespace troupe::tools
