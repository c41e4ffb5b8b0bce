// Remote functions and pools.
#include <deque>
#include <thread>

#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

int add_one(int n) { return n + 1; }

double sync_us() {
  constexpr int kCalls = 100'000;
  for (int i = 0; i < kCalls / 10; ++i) submit<&add_one>(i).get();
  double begin = seconds_now();
  for (int i = 0; i < kCalls; ++i) submit<&add_one>(i).get();
  return (seconds_now() - begin) / kCalls * 1e6;
}

double async_rate(int calls) {
  std::deque<Future<int>> waiting;
  double begin = seconds_now();
  for (int i = 0; i < calls; ++i) {
    if (waiting.size() == 1000) {
      waiting.front().get();
      waiting.pop_front();
    }
    waiting.push_back(submit<&add_one>(i));
  }
  for (auto& future : waiting) future.get();
  return calls / (seconds_now() - begin);
}

double async() {
  async_rate(100'000);
  return async_rate(1'000'000);
}

constexpr int kPieces = 10'000;

void work_for_1_ms() {
  for (double end = seconds_now() + 0.001; seconds_now() < end;) {
  }
}

double map_s() {
  static ActorPool<Echo> pool(ActorOptions(), 2);
  for (int n : pool.map<&Echo::add>(numbers_from(0, 1'000))) (void)n;  // Waits until both actors run.
  double begin = seconds_now();
  for (auto done : pool.map<&Echo::spin>(std::vector<double>(kPieces, 0.001))) (void)done;
  return seconds_now() - begin;
}

// Runs the same work on two threads, with a static partition.
double ideal_s() {
  double begin = seconds_now();
  auto half = [] {
    for (int i = 0; i < kPieces / 2; ++i) work_for_1_ms();
  };
  std::jthread other(half);
  half();
  other.join();
  return seconds_now() - begin;
}

}  // namespace

std::vector<Case> function_cases() {
  Case map{"pool_map", "s", "10,000 tasks of 1 ms on a pool of two actors", map_s, ideal_s};
  map.runs = 3;
  return {{"function_sync", "µs", "sequential remote function latency", sync_us, raw_socket_us},
          {"function_async", "1/s", "remote function throughput, 1,000 in flight; floor: actor_async", async,
           actor_calls_per_second},
          map};
}

}  // namespace troupe::bench
