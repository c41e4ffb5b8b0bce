// Functions that submit functions, spawn actors and send messages.
#include <unistd.h>

#include <atomic>
#include <future>
#include <mutex>
#include <set>

#include "cases.h"

namespace behavior {

using namespace std::chrono_literals;
using troupe::Future;
using troupe::submit;

int child(int value) { return value + 1; }

// Each parent waits until the parents hold both CPUs.
void occupy_cpus(const std::string& round, int parent) {
  open_gate(round + std::to_string(parent));
  await_gate(round + std::to_string(1 - parent));
}
Future<int> returns_future(int parent) {
  occupy_cpus("future", parent);
  return submit<&child>(parent);
}
int waits_in_thread(int parent) {
  occupy_cpus("thread", parent);
  return std::async(std::launch::async, [parent] { return submit<&child>(parent).get(); }).get();
}
int hands_future_to_thread(int parent) {
  occupy_cpus("handed", parent);
  Future<int> result = submit<&child>(parent);
  return std::async(std::launch::async, [&] { return result.get(); }).get();
}

int polls(int parent) {
  occupy_cpus("poll", parent);
  Future<int> result = submit<&child>(parent);
  eventually([&] { return result.ready(); }, "the polled child finishes");
  return result.get();
}

// A child that ran in its parent's process would keep the parent from opening the gate.
bool outruns_slow_twin(int role) {
  if (role == 1) await_gate("outrun");
  if (role != 0) return true;
  auto late = submit<&outruns_slow_twin>(troupe::FunctionOptions().timeout(50ms), 1);
  bool has_timed_out = failure_of([&] { late.get(); }).kind == troupe::ErrorKind::deadline_exceeded;
  std::vector<Future<bool>> twins;
  twins.push_back(submit<&outruns_slow_twin>(2));
  twins.push_back(submit<&outruns_slow_twin>(1));
  std::size_t first = troupe::wait_any(twins);
  open_gate("outrun");
  return has_timed_out && first == 0;
}

// It throws where a mutex would deadlock.
class LibraryLock {
 public:
  void lock() { check(!is_locked_.exchange(true), "no other function of this process holds the lock"); }
  void unlock() { is_locked_ = false; }

 private:
  std::atomic<bool> is_locked_ = false;
};

LibraryLock library_lock;
int locks_library(int value) {
  std::lock_guard held(library_lock);
  return value + 1;
}
int waits_with_lock(int parent) {
  std::lock_guard held(library_lock);
  occupy_cpus("lock", parent);
  return submit<&locks_library>(parent).get();
}

int locks_and_waits(int value) {
  static LibraryLock lock;
  std::lock_guard held(lock);
  return value < 0 ? 0 : submit<&child>(value).get();
}

void count_down(const troupe::Handle<Log>& log, int steps, bool needs_gpu) {
  log.call<&Log::add>(::getpid()).get();
  if (steps > 0)
    (void)submit<&count_down>(troupe::FunctionOptions().gpus(needs_gpu ? 1 : 0), log, steps - 1, needs_gpu);
}

void ignore_cancellation() {
  open_gate("stuck");
  await_gate("never");
}
troupe::Handle<Log> spawn_log() { return troupe::spawn<Log>(); }

std::set<int> recurse(int depth) {
  std::set<int> processes = depth == 0 ? std::set<int>() : submit<&recurse>(depth - 1).get();
  processes.insert(::getpid());
  return processes;
}

void add_later(const troupe::Handle<Log>& log, int value) {
  await_gate("parent_is_gone");
  log.call<&Log::add>(value).get();
}
troupe::Handle<Log> leave_work_behind(const troupe::Handle<Log>& log) {
  for (int value = 0; value < 3; ++value) (void)submit<&add_later>(log, value);
  return troupe::spawn<Log>();
}
void tell_many(const troupe::Handle<Log>& log) {
  for (int value = 0; value < 1000; ++value) log.tell<&Log::add>(value);
}

void run_until_canceled(int number) {
  open_gate("started" + std::to_string(number));
  eventually([] { return troupe::context().cancelled(); }, "the child is canceled");
  open_gate("canceled" + std::to_string(number));
}
void wait_for_two_children() {
  auto half = troupe::FunctionOptions().cpus(0.5);
  auto first = submit<&run_until_canceled>(half, 0);
  auto second = submit<&run_until_canceled>(half, 1);
  first.get();
  second.get();
}

namespace {

template <auto Parent>
void check_lending(const std::string& way) {
  auto both = troupe::when_all(submit<Parent>(0), submit<Parent>(1));
  check(both.get(60s) == std::tuple(1, 2), way);
}

void lending_without_locks() {
  check_lending<&returns_future>("a function that returns a future");
  check_lending<&polls>("a function that polls");
  check_lending<&waits_in_thread>("a function whose thread submits and waits");
  check_lending<&hands_future_to_thread>("a function whose thread waits for the function's future");
}

void lending() {
  lending_without_locks();
  check_lending<&waits_with_lock>("a function that holds a lock that its child needs");
}

// The quick calls make the pool send the later ones ahead.
void siblings() {
  std::vector<Future<int>> results;
  results.reserve(2000);
  for (int i = 0; i < 2000; ++i)
    results.push_back(submit<&locks_and_waits>(troupe::FunctionOptions(), i < 1500 ? -1 : 0));
  int sum = 0;
  for (int result : troupe::when_all(std::move(results)).get(60s)) sum += result;
  check(sum == 500, "no function runs beside a waiting one that holds its lock");
}

void resubmission() {
  for (bool needs_gpu : {false, true}) {
    auto log = troupe::spawn<Log>();
    submit<&count_down>(troupe::FunctionOptions().gpus(needs_gpu ? 1 : 0), log, 199, needs_gpu).get();
    std::vector<int> processes;
    eventually([&] { return (processes = log.call<&Log::values>().get()).size() == 200; },
               "the chain finishes");
    check(std::set(processes.begin(), processes.end()).size() <= 12,
          "a chain of dropped functions needs few processes");
  }
  check(submit<&child>(troupe::FunctionOptions().gpus(1), 1).get() == 2, "the GPU is released");
}

void killed_neighbor() {
  auto options = troupe::FunctionOptions().cpus(2);
  troupe::Handle<Log> log = submit<&spawn_log>(options).get();
  auto stuck = submit<&ignore_cancellation>(options);
  await_gate("stuck");
  stuck.cancel();
  submit<&child>(options, 1).get();  // It gets the CPUs when the stuck worker has been killed.
  check(log.call<&Log::values>().get().empty(), "an earlier function's actor survives");
}

void racing_twins() {
  check(submit<&outruns_slow_twin>(0).get(), "a recursive function can time out and race");
}

void recursion() {
  std::size_t processes = submit<&recurse>(300).get().size();
  check(processes <= 12,
        "the depth does not determine the number of processes: " + std::to_string(processes));
}

// An idle worker is released after 1 s, so this outlasts it.
void outlast_idle_workers() { std::this_thread::sleep_for(2500ms); }

void effects_outlive() {
  auto log = troupe::spawn<Log>();
  troupe::Handle<Log> spawned = submit<&leave_work_behind>(log).get();
  outlast_idle_workers();
  open_gate("parent_is_gone");
  eventually([&] { return log.call<&Log::values>().get().size() == 3; }, "the children finish");
  outlast_idle_workers();
  spawned.call<&Log::add>(7).get();
  check(spawned.call<&Log::values>().get() == std::vector{7}, "the function's actor is alive");
}

void messages_outlive() {
  auto blocker = troupe::spawn<Log>(troupe::ActorOptions().gpus(1));
  blocker.ready().get();
  auto pending = troupe::spawn<Log>(troupe::ActorOptions().gpus(1));
  submit<&tell_many>(pending).get();
  outlast_idle_workers();
  blocker.kill().get();
  eventually([&] { return pending.call<&Log::values>().get().size() == 1000; }, "the messages arrive");
}

void cancellation() {
  auto parent = submit<&wait_for_two_children>();
  await_gate("started0");
  await_gate("started1");
  parent.cancel();
  await_gate("canceled0");
  await_gate("canceled1");
}

}  // namespace

Cases nesting_cases() {
  return {{"lending", lending},
          {"lending_without_locks", lending_without_locks},
          {"siblings", siblings},
          {"racing_twins", racing_twins},
          {"resubmission", resubmission},
          {"killed_neighbor", killed_neighbor},
          {"recursion", recursion},
          {"effects_outlive", effects_outlive},
          {"messages_outlive", messages_outlive},
          {"cancellation", cancellation}};
}

}  // namespace behavior
