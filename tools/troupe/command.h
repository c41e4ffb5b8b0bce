// The parts of the `troupe` command. Each subcommand lies in a file of its own and is named in the table of
// main.cpp.
#pragma once

#include <functional>
#include <span>
#include <stdexcept>
#include <string>

#include "core/base/error.h"
#include "tools/troupe/cli/app.h"

namespace troupe::tools {

inline constexpr int kOk = 0, kFailed = 1, kUsage = 2;

// What runs once the arguments were parsed; its result is the exit status. Throws UsageError, or Failed.
using Run = std::function<int()>;

struct Command {
  const char* name;
  const char* help;
  Run (*add)(App& app);             // adds its options to `app`, the subcommand
  bool is_server = false;           // Its output is only a log, so losing it is not a failure.
  bool needs_all_commands = false;  // It reads the descriptions of the other commands.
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
std::string similar_option(const App& app, const std::string& wrong);

Run add_head(App& app);
Run add_backup(App& app);
Run add_restore(App& app);
Run add_dashboard(App& app);
Run add_node(App& app);
Run add_run(App& app);
Run add_local(App& app);
Run add_status(App& app);
Run add_list(App& app);
Run add_memory(App& app);
Run add_logs(App& app);
Run add_kill(App& app);
Run add_durable(App& app);
Run add_files(App& app);
Run add_down(App& app);
Run add_completion(App& app);
Run add_version(App& app);
Run add_bench(App& app);
Run add_sweep(App& app);
Run add_data(App& app);
Run add_train(App& app);
Run add_plan(App& app);
Run add_workflow(App& app);
Run add_checkpoint(App& app);
Run add_model(App& app);
Run add_serve(App& app);
Run add_job(App& app);
Run add_queue(App& app);
Run add_user(App& app);
Run add_audit(App& app);
Run add_drain(App& app);
Run add_doctor(App& app);
Run add_gpu_check(App& app);
Run add_simulate(App& app);

// A command that has commands of its own, as in `troupe job submit`.
Run add_command_group(App& app, std::span<const Command> commands);

}  // namespace troupe::tools
