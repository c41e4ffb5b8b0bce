#include "tools/troupe/sweep/execute.h"

#include <fmt/core.h>
#include <signal.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <thread>
#include <utility>

#include "actors/sweep/driver.h"
#include "actors/sweep/storage/directory.h"
#include "tools/troupe/command.h"
#include "tools/troupe/sweep/display.h"
#include "tools/troupe/sweep/summary.h"
#include "tools/troupe/sweep/sweep.h"
#include "troupe/program.h"
#include "troupe/runtime.h"

namespace troupe::tools {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

std::atomic<int> interruption{0};

int execute_program_sweep(const std::string& directory, const std::optional<std::string>& head) {
  Runtime runtime(program_arguments().count, program_arguments().values, {},
                  RuntimeOptions().head(head.value_or("")));
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::Driver driver(fs::absolute(directory).string(), sweep::launch_programs());
  print_warnings(driver.plan());
  if (std::string warning = driver.gpu_warning(); !warning.empty())
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  SweepDisplay display(driver.plan(), directory);
  for (;; driver.wait()) {
    sweep::View view = driver.turn();
    display.show(view);
    if (view.over) {
      display.end();
      return print_summary(sweep::JournalReader(directory), directory);
    }
    int number = sweep::is_asked_to_stop(directory) ? SIGTERM : interruption.load();
    if (number != 0) {
      ::signal(SIGINT, SIG_DFL);  // Another Ctrl-C does not wait for the trials.
      display.end();
      std::printf("interrupted: stopping the running trials\n");
      std::fflush(stdout);
      driver.interrupt();
      std::printf("resume with: troupe sweep resume %s\n", directory.c_str());
      return 128 + number;
    }
  }
}

// If trials are functions, the program runs them itself, and this command only shows their progress.
int watch_program(const std::string& directory, const sweep::Plan& plan,
                  const std::optional<std::string>& head) {
  std::vector<std::string> environment = {"TROUPE_SWEEP=" + fs::absolute(directory).string()};
  if (head) environment.push_back("TROUPE_HEAD=" + *head);
  ChildProgram program({.command = {plan.program},
                        .environment = environment,
                        .folder = plan.directory,
                        .ends_with_thread = true});
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::JournalReader all(directory);
  SweepDisplay display(plan, directory);
  std::string output;
  std::string line;
  bool runs = true, is_ending = false;
  while (runs) {
    runs = program.runs(200ms, [&](std::string_view text) {
      // The program prints the sweep's warnings. Its other output only explains a failure.
      for (char letter : text) {
        if (letter != '\n' && line.size() < 4096) line += letter;
        if (letter == '\n' && line.starts_with(sweep::kWarningPrefix)) display.print(line);
        if (letter == '\n') line.clear();
      }
      (output += text).erase(0, output.size() - std::min<std::size_t>(output.size(), 4096));
    });
    all.read_new_records();
    display.show(all.view());
    if (sweep::is_asked_to_stop(directory)) interruption = SIGTERM;
    if (interruption != 0 && !std::exchange(is_ending, true)) program.terminate();
  }
  display.end();
  sweep::View view = all.view();
  if (interruption != 0) {
    std::printf("interrupted; resume with: troupe sweep resume %s\n", directory.c_str());
    return 128 + interruption;
  }
  if (!view.over || program.status() != 0)
    throw Failed(fmt::format("{} {} before the sweep finished{}", plan.program, program.ending(),
                             output.empty() ? "" : ":\n" + output));
  return print_summary(all, directory);
}

}  // namespace

int execute_sweep(const std::string& directory, const std::optional<std::string>& head) {
  sweep::Plan plan = sweep::read_plan(sweep::decode_record(sweep::plan_record(directory)).source);
  (void)sweep::is_asked_to_stop(directory);  // Discards a stale stop request.
  return plan.command.empty() ? watch_program(directory, plan, head) : execute_program_sweep(directory, head);
}

}  // namespace troupe::tools
