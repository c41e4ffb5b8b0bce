// Measures the trials per second of a sweep, as functions and as processes, and the size of a finished trial.
#include <malloc.h>
#include <spawn.h>
#include <sys/wait.h>
#include <troupe/sweep.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <thread>

#include "actors/sweep/driver.h"
#include "actors/sweep/storage/directory.h"
#include "tools/bench/harness.h"
#include "tools/bench/sweeps/suggestions.h"

extern char** environ;

namespace troupe::bench {
namespace {

// A temporary directory for one sweep, in /dev/shm if that exists.
class SweepDirectory {
 public:
  SweepDirectory() {
    std::string base = std::filesystem::exists("/dev/shm") ? "/dev/shm" : "/tmp";
    path_ = base + "/troupe-bench-sweep-" + std::to_string(::getpid());
    std::filesystem::remove_all(path_);
  }
  ~SweepDirectory() { std::filesystem::remove_all(path_); }
  SweepDirectory(const SweepDirectory&) = delete;
  SweepDirectory& operator=(const SweepDirectory&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

void trivial(sweep::Trial& trial) { trial.report(1, {{"loss", trial.get<double>("x")}}); }

double functions_per_second() {
  constexpr int kTrials = 50'000;
  SweepDirectory directory;
  sweep::Sweep all;
  all.uniform("x", 0, 1).uniform("y", 0, 1).minimize("loss").trials(kTrials).directory(directory.path());
  double begun = seconds_now();
  if (all.run<&trivial>().complete != kTrials) throw std::runtime_error("trials were lost");
  return kTrials / (seconds_now() - begun);
}

double programs_per_second() {
  constexpr int kTrials = 2'000;
  SweepDirectory project;
  std::filesystem::create_directories(project.path());
  std::string directory = project.path() + "/sweep";
  sweep::PlanSource source{"bench",
                           "{command: [/bin/true], program: x, method: random, run_cap: " +
                               std::to_string(kTrials) + ", parameters: {x: {min: 0.0, max: 1.0}}}",
                           project.path(),
                           {}};
  sweep::begin_sweep(directory, source);
  double begun = seconds_now();
  sweep::Driver driver(directory, sweep::launch_programs());
  sweep::View view;
  while (!(view = driver.turn()).over) driver.wait();
  if (view.complete != kTrials) throw std::runtime_error("trials were lost");
  return kTrials / (seconds_now() - begun);
}

double hundred_trials() {
  SweepDirectory directory;
  sweep::Sweep all;
  all.uniform("x", 0, 1).uniform("y", 0, 1).minimize("loss").searcher("tpe").trials(100).directory(
      directory.path());
  double begun = seconds_now();
  if (all.run<&trivial>().complete != 100) throw std::runtime_error("trials were lost");
  return (seconds_now() - begun) * 1000;
}

// Runs the same sweep with Optuna and its journal storage.
double hundred_of_optuna() {
  SweepDirectory directory;
  std::filesystem::create_directories(directory.path());
  std::string command = "/usr/bin/python3 " TROUPE_HUNDRED " " + directory.path() + "/journal";
  std::unique_ptr<FILE, int (*)(FILE*)> pipe(::popen(command.c_str(), "r"), ::pclose);
  double seconds = 0;
  if (!pipe || std::fscanf(pipe.get(), "%lf", &seconds) != 1)
    throw std::runtime_error("Optuna did not run: install python3-optuna");
  return seconds * 1000;
}

// One thread per CPU starts the process and waits for it.
double spawn_rate() {
  constexpr int kEach = 1'000;
  unsigned processors = std::max(1U, std::thread::hardware_concurrency());
  double begun = seconds_now();
  std::vector<std::thread> threads;
  threads.reserve(processors);
  for (unsigned i = 0; i < processors; ++i) {
    threads.emplace_back([] {
      char name[] = "/bin/true";
      char* arguments[] = {name, nullptr};
      for (int n = 0; n < kEach; ++n) {
        pid_t pid = -1;
        if (::posix_spawn(&pid, name, nullptr, nullptr, arguments, environ) == 0) ::waitpid(pid, nullptr, 0);
      }
    });
  }
  for (auto& thread : threads) thread.join();
  return processors * kEach / (seconds_now() - begun);
}

double bytes_per_trial() {
  constexpr std::uint32_t kTrials = 100'000;
  sweep::Plan plan = sweep::read_plan(
      {"bench",
       "{program: x, method: random, metric: {name: loss}, parameters: {a: {min: 0.0, max: "
       "1.0}, b: {min: 0.0, max: 1.0}, c: {min: 1, max: 9}, d: {values: [x, y]}, e: {min: 0.0, max: 2.0}}}",
       "/",
       {}});
  std::size_t before = ::mallinfo2().uordblks;
  sweep::SweepState state(plan);
  for (std::uint32_t i = 1; i <= kTrials; ++i) {
    state.apply(*state.next());
    for (int step = 1; step <= 3; ++step)
      state.judge(i, 1, {step, {{"loss", 1.0 / step}, {"accuracy", 0.5}}}, 0);
    sweep::Record end;
    end.kind = sweep::Record::Kind::end;
    end.trial = i;
    end.attempt = 1;
    state.apply(end);
  }
  return static_cast<double>(::mallinfo2().uordblks - before) / kTrials;
}

}  // namespace

std::vector<Case> sweep_cases() {
  return {
      {"sweep_inprocess",
       "1/s",
       "function trials, including journal writes",
       functions_per_second,
       {},
       nullptr,
       true,
       false,
       3},
      {"sweep_process", "1/s", "trials that run /bin/true; floor: the machine's process spawn rate",
       programs_per_second, spawn_rate, nullptr, true, false, 3},
      {"sweep_hundred", "ms", "100 trivial TPE trials; floor: Optuna", hundred_trials, hundred_of_optuna,
       nullptr, true, false, 5},
      {"sweep_tpe",
       "1/s",
       "TPE suggestions with 10,000 finished trials",
       [] { return tpe_suggestions(); },
       {},
       nullptr,
       false,
       false,
       3},
      {"sweep_memory",
       "bytes",
       "driver memory per finished trial",
       bytes_per_trial,
       {},
       nullptr,
       false,
       false,
       1},
  };
}

}  // namespace troupe::bench
