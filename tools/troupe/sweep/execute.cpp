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

int conduct_programs(const std::string& folder, const std::optional<std::string>& head) {
  Runtime runtime(program_arguments().count, program_arguments().values, {},
                  RuntimeOptions().head(head.value_or("")));
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::Driver driver(fs::absolute(folder).string(), sweep::launch_programs());
  print_warnings(driver.plan());
  if (std::string warning = driver.gpu_warning(); !warning.empty())
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  SweepDisplay display(driver.plan(), folder);
  for (;; driver.wait()) {
    sweep::View view = driver.turn();
    display.show(view);
    if (view.over) {
      display.end();
      return print_summary(sweep::JournalReader(folder), folder);
    }
    int number = sweep::is_asked_to_stop(folder) ? SIGTERM : interruption.load();
    if (number != 0) {
      ::signal(SIGINT, SIG_DFL);  // Another Ctrl-C does not wait for the trials.
      display.end();
      std::printf("interrupted: stopping the running trials\n");
      std::fflush(stdout);
      driver.interrupt();
      std::printf("resume with: troupe sweep resume %s\n", folder.c_str());
      return 128 + number;
    }
  }
}

// Trials that are functions of the program: it runs them itself, and this command watches.
int watch_program(const std::string& folder, const sweep::Plan& plan,
                  const std::optional<std::string>& head) {
  std::vector<std::string> environment = {"TROUPE_SWEEP=" + fs::absolute(folder).string()};
  if (head) environment.push_back("TROUPE_HEAD=" + *head);
  ChildProgram program({.command = {plan.program},
                        .environment = environment,
                        .folder = plan.folder,
                        .ends_with_thread = true});
  for (int number : {SIGINT, SIGTERM}) ::signal(number, [](int which) { interruption = which; });
  sweep::JournalReader all(folder);
  SweepDisplay display(plan, folder);
  std::string said;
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
      (said += text).erase(0, said.size() - std::min<std::size_t>(said.size(), 4096));
    });
    all.look();
    display.show(all.view());
    if (sweep::is_asked_to_stop(folder)) interruption = SIGTERM;
    if (interruption != 0 && !std::exchange(is_ending, true)) program.end();
  }
  display.end();
  sweep::View view = all.view();
  if (interruption != 0) {
    std::printf("interrupted; resume with: troupe sweep resume %s\n", folder.c_str());
    return 128 + interruption;
  }
  if (!view.over || program.status() != 0)
    throw Failed(fmt::format("{} {} before the sweep finished{}", plan.program, program.ending(),
                             said.empty() ? "" : ":\n" + said));
  return print_summary(all, folder);
}

}  // namespace

int conduct(const std::string& folder, const std::optional<std::string>& head) {
  sweep::Plan plan = sweep::read_plan(sweep::decode_record(sweep::plan_record(folder)).source);
  (void)sweep::is_asked_to_stop(folder);  // of an earlier time
  return plan.command.empty() ? watch_program(folder, plan, head) : conduct_programs(folder, head);
}

}  // namespace troupe::tools
