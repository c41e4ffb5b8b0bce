#include "functions.h"

#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <numeric>
#include <set>
#include <thread>
#include <unordered_set>

#include "check.h"

namespace probe {

using namespace std::chrono_literals;
using troupe::FunctionOptions;
using troupe::Future;
using troupe::submit;

long square(int n) { return static_cast<long>(n) * n; }
std::string join(const std::vector<std::string>& parts, char by) {
  std::string out;
  for (auto& part : parts) out += (out.empty() ? "" : std::string(1, by)) + part;
  return out;
}
void nothing() {}
int refuse(const std::string& why) { throw std::out_of_range(why); }
// Throws while there are fewer than `times` files.
int refuse_first(const std::string& path, int times) {
  for (int i = 0; i < times; ++i) {
    std::string mark = path + std::to_string(i);
    if (::access(mark.c_str(), F_OK) == 0) continue;
    std::ofstream(mark) << "";
    throw std::runtime_error("not yet");
  }
  return times;
}
int process() { return ::getpid(); }
int rest(int ms) {
  std::this_thread::sleep_for(std::chrono::milliseconds(ms));
  return ms;
}
int rest_here(int ms) {
  rest(ms);
  return process();
}
std::unique_ptr<int> pass(std::unique_ptr<int> n) { return n; }
troupe::Task<long> later(int n) {
  co_await troupe::sleep_for(5ms);
  co_return square(n);
}
std::size_t length(const troupe::ObjectRef<std::string>& text) { return text.get()->size(); }

// More functions wait for other functions than there are workers.
long fibonacci(int n) {
  if (n < 2) return n;
  auto one = submit<&fibonacci>(n - 1), other = submit<&fibonacci>(n - 2);
  return one.get() + other.get();
}

// Kills its process the first `times` times. The directory keeps the count.
int die_first(const std::string& directory, int times) {
  for (int i = 0; i < times; ++i) {
    std::string mark = directory + "/died." + std::to_string(i);
    if (::access(mark.c_str(), F_OK) == 0) continue;
    std::ofstream(mark) << "";
    ::kill(::getpid(), SIGKILL);
  }
  return times;
}

int until_cancelled(const std::string& mark) {
  std::ofstream(mark + ".begun") << "";
  while (!troupe::context().cancelled()) std::this_thread::sleep_for(1ms);
  std::ofstream(mark + ".ended") << "";
  return 0;
}

namespace {

std::string directory() {
  const char* path = std::getenv("PROBE_FOLDER");
  if (path == nullptr) throw Wrong("PROBE_FOLDER is not set");
  return path;
}

void expect_file(const std::string& name) {
  eventually([&] { return std::filesystem::exists(name); }, name);
}

void results() {
  check(submit<&square>(12).get() == 144, "a function");
  check(submit<&join>(std::vector<std::string>{"a", "b"}, ',').get() == "a,b", "strings and containers");
  submit<&nothing>().get();
  check(*submit<&pass>(std::make_unique<int>(5)).get() == 5, "what can only be moved");
  check(submit<&later>(3).get() == 9, "a coroutine");
  check(submit<[](int a, int b) { return a - b; }>(5, 3).get() == 2, "a lambda");
  check(submit<&length>(troupe::put(std::string(1000, 'x'))).get() == 1000, "a reference to an object");
  std::string first = directory() + "/threw";
  check(submit<&refuse_first>(FunctionOptions().retries(2).retry_exceptions(), first, 2).get() == 2,
        "again after exceptions");
  auto sampler = troupe::spawn<Sampler>(troupe::ActorOptions(), 0);
  auto persistent = sampler.with(troupe::CallOptions().retries(2).retry_exceptions());
  check(persistent.call<&Sampler::refuse_twice>(7).get() == 7, "a method too");
  auto error = failure_of([&] { submit<&refuse>("no").get(); });
  check(error.kind == troupe::ErrorKind::actor_error && error.type == "std::out_of_range" &&
            error.message == "no",
        "an exception: " + error.describe());
}

void many() {
  std::vector<Future<long>> calls;
  calls.reserve(100'000);
  long expected = 0;
  for (int i = 0; i < 100'000; ++i) {
    calls.push_back(submit<&square>(i));
    expected += static_cast<long>(i) * i;
  }
  long sum = 0;
  std::size_t count = 0;
  for (auto& call : troupe::as_completed(calls)) {
    sum += call.get();
    ++count;
  }
  check(count == calls.size() && sum == expected, "all results, once each");
  std::set<int> processes;
  std::vector<Future<int>> where;
  where.reserve(1000);
  for (int i = 0; i < 1000; ++i) where.push_back(submit<&process>());
  for (auto& one : where) processes.insert(one.get());
  check(processes.size() <= 8, "processes are used again: " + std::to_string(processes.size()));
}

void some() {
  std::vector<Future<int>> running;
  running.push_back(submit<&rest>(100'000));
  running.push_back(submit<&rest>(1));
  check(troupe::wait_any(running) == 1 && running[1].get() == 1, "the first that is there");
  check(troupe::wait_any(running, 20ms) == std::nullopt, "and none within a limit");
  running.push_back(submit<&rest>(2));
  check(troupe::wait_any(running) == 2, "the next, beside one that is taken and one that runs");
  running[2].get();
  running[0].cancel();
  check(troupe::wait_any(running) == 0, "one that was cancelled is done");
  check(failure_of([] { (void)troupe::wait_any(std::vector<Future<int>>()); }).kind ==
            troupe::ErrorKind::invalid_argument,
        "of none");
}

void deaths() {
  check(submit<&die_first>(directory(), 3).get() == 3, "runs again when its process has died");
  // Other functions that were sent to the same worker are not affected.
  std::vector<Future<long>> others;
  others.reserve(2000);
  for (int i = 0; i < 1000; ++i) others.push_back(submit<&square>(i));
  auto dies = submit<&die_first>(directory(), 4);
  for (int i = 0; i < 1000; ++i) others.push_back(submit<&square>(i));
  for (std::size_t i = 0; i < others.size(); ++i)
    check(others[i].get() == square(static_cast<int>(i % 1000)), "others end well");
  check(dies.get() == 4, "and so does it");
  auto once = failure_of([&] { submit<&die_first>(FunctionOptions().retries(0), directory(), 5).get(); });
  check(once.kind == troupe::ErrorKind::actor_died, "at most once: " + once.describe());
  check(once.message.find("the process that ran the function probe::die_first exited") != once.message.npos,
        "with its name: " + once.message);
}

void ends() {
  auto waits = submit<&until_cancelled>(directory() + "/first");
  expect_file(directory() + "/first.begun");
  waits.cancel();
  check(failure_of([&] { waits.get(); }).kind == troupe::ErrorKind::cancelled, "cancel");
  expect_file(directory() + "/first.ended");
  auto late = submit<&until_cancelled>(FunctionOptions().timeout(200ms), directory() + "/second");
  check(failure_of([&] { late.get(); }).kind == troupe::ErrorKind::deadline_exceeded, "a deadline");
  auto never = failure_of([&] { submit<&process>(FunctionOptions().resource("unicorns", 1)).get(); });
  check(never.kind == troupe::ErrorKind::infeasible, "what no node has: " + never.describe());
}

void pools() {
  troupe::ActorPool<Sampler> pool(troupe::ActorOptions().cpus(0.5), 3, 100);
  std::vector<int> pieces(500);
  std::iota(pieces.begin(), pieces.end(), 0);
  int expected = 100;
  for (int got : pool.map<&Sampler::sample>(pieces)) check(got == expected++, "results in order");
  check(expected == 600, "all of them");
  int sum = 0;
  for (int got : pool.map<&Sampler::sample>(pieces, troupe::ResultOrder::completion)) sum += got - 100;
  check(sum == 500 * 499 / 2, "and as they are done");
  std::set<int> processes;
  std::vector<Future<int>> where;
  where.reserve(30);
  for (int i = 0; i < 30; ++i) where.push_back(pool.call<&Sampler::where>(2));
  for (auto& one : where) processes.insert(one.get());
  check(processes.size() == 3, "work for whoever is free: " + std::to_string(processes.size()));
  ::kill(*processes.begin(), SIGKILL);
  std::set<int> after;
  while (after.size() < 3 || after.count(*processes.begin()) > 0) {
    after.clear();
    std::vector<Future<int>> again;
    again.reserve(30);
    for (int i = 0; i < 30; ++i)
      again.push_back(pool.with(troupe::CallOptions().retries(5)).call<&Sampler::where>(2));
    for (auto& one : again) after.insert(one.get());
  }
  check(failure_of([] { troupe::ActorPool<Sampler>(troupe::ActorOptions().name("x"), 1, 1); }).kind ==
            troupe::ErrorKind::invalid_argument,
        "a pool has no name");
}

void timers() {
  auto begin = std::chrono::steady_clock::now();
  troupe::sleep_for(20ms).get();
  check(std::chrono::steady_clock::now() - begin >= 20ms, "it slept");
  std::atomic<int> beats{0};
  {
    auto timer = troupe::every(1ms, [&] { ++beats; });
    while (beats < 5) std::this_thread::yield();
  }
  int then = beats;
  troupe::sleep_for(10ms).get();
  check(beats == then, "none after its end");
  auto clock = troupe::spawn<Clock>(troupe::ActorOptions());
  while (clock.call<&Clock::beats>().get() < 5) std::this_thread::yield();
  clock.call<&Clock::stop>().get();
  int stopped = clock.call<&Clock::beats>().get();
  troupe::sleep_for(10ms).get();
  check(clock.call<&Clock::beats>().get() == stopped, "an actor's timer ends too");
}

void wait_for_capacity() {
  auto all = troupe::spawn<Sampler>(troupe::ActorOptions().cpus(2), 1);
  all.ready().get();
  auto waits = troupe::spawn<Sampler>(troupe::ActorOptions().cpus(1), 1);
  auto ready = waits.ready();
  std::string line;
  std::getline(std::cin, line);  // Waits until the test has seen the reason.
  all.kill().get();
  ready.get();
}

// Idle workers immediately release their resources to a request of another shape.
void release_idle_workers() {
  auto whole = [] { return submit<&rest>(1); };
  auto half = [] { return submit<&rest>(FunctionOptions().cpus(0.5), 1); };
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 4; ++i) submit<&rest>(1).get();
    std::vector<Future<int>> running;
    running.reserve(8);
    for (int i = 0; i < 4; ++i) running.push_back(whole());
    for (int i = 0; i < 4; ++i) running.push_back(half());
    for (auto& one : running) one.get();
    auto actor = troupe::spawn<Sampler>(troupe::ActorOptions().cpus(4), 1);
    actor.ready().get();
    actor.kill().get();
  }
}

void lives() {
  auto printer = troupe::spawn<Clock>(troupe::ActorOptions().max_restarts(1));
  int first = printer.call<&Clock::pid>().get();
  auto end = printer.ended();
  ::kill(first, SIGKILL);
  check(printer.with(troupe::CallOptions().retries(3)).call<&Clock::pid>().get() != first,
        "it was made again");
  check(!end.ready(), "that is no end");
  printer.kill().get();
  check(end.get().kind == troupe::ErrorKind::actor_died, "its end is told");

  auto one = troupe::spawn<Sampler>(troupe::ActorOptions().cpus(2), 10),
       other = troupe::spawn<Sampler>(troupe::ActorOptions().light(), 20);
  troupe::ActorCallback<int(int)> callback = one.bind<&Sampler::sample>();
  check(callback.call(5).get() == 15, "a callback");
  check(one.call<&Sampler::pass_on>(other.bind<&Sampler::sample>(), 5).get() == 25, "as an argument");
  check(other.call<&Sampler::pass_on>(one.bind<&Sampler::threads>(), 5).get() == 2, "of a light actor");
  std::set<troupe::Handle<Sampler>> set{one, other, one};
  std::unordered_set<troupe::Handle<Sampler>> hashed{one, other, one};
  check(set.size() == 2 && hashed.size() == 2, "handles as keys");
  check(one.call<&Sampler::threads>(0).get() == 2, "OMP_NUM_THREADS as asked for");
  check(one.call<&Sampler::cpus>().get() == 2.0, "context().cpus()");
  one.kill().get();
  callback(1);  // The call is silently dropped.

  troupe::SharedFuture<int> shared = other.call<&Sampler::sample>(1).share();
  std::vector<std::jthread> readers;
  readers.reserve(4);
  std::atomic<int> right{0};
  for (int i = 0; i < 4; ++i) readers.emplace_back([shared, &right] { right += shared.get() == 21; });
  readers.clear();
  check(right == 4, "one result for several readers");
}

// Runs until a line arrives on standard input.
void without_end() {
  std::vector<Future<int>> calls;
  calls.reserve(100'000);
  for (int i = 0; i < 100'000; ++i) calls.push_back(submit<&rest_here>(10));
  std::set<int> processes;
  for (auto& call : troupe::as_completed(calls)) {
    processes.insert(call.get());
    if (processes.size() == 2) break;
  }
  std::cout << "both are busy" << std::endl;
  std::string line;
  std::getline(std::cin, line);
}

}  // namespace

int Sampler::pass_on(const troupe::ActorCallback<int(int)>& to, int n) const { return to.call(n).get(); }
int Sampler::threads(int) const {
  const char* value = std::getenv("OMP_NUM_THREADS");
  return value != nullptr ? std::atoi(value) : 0;
}
int Sampler::refuse_twice(int n) {
  if (++refused_ <= 2) throw std::runtime_error("not yet");
  return n;
}
double Sampler::cpus() const { return troupe::context().cpus(); }
int Clock::pid() const { return ::getpid(); }

int Sampler::sample(int n) const { return offset_ + n; }
int Sampler::where(int ms) const {
  rest(ms);
  return ::getpid();
}

std::map<std::string, std::function<void()>> function_cases() {
  return {{"wait_for_room", wait_for_capacity},
          {"functions", results},
          {"functions_many", many},
          {"functions_make_room", release_idle_workers},
          {"functions_some", some},
          {"functions_nested",
           [] { check(submit<&fibonacci>(16).get() == 987, "functions that wait for functions"); }},
          {"functions_die", deaths},
          {"functions_without_end", without_end},
          {"functions_end", ends},
          {"pool", pools},
          {"timers", timers},
          {"lives", lives}};
}

}  // namespace probe
