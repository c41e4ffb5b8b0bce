// How soon callers hear that their actor is gone: with its process, and with a host that falls silent.
#include <signal.h>

#include <cstdlib>
#include <stdexcept>
#include <thread>

#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

// Seconds until the call has failed.
double time_to_fail(Future<void> call, double since) {
  try {
    call.get();
  } catch (const Failure&) {
    return seconds_now() - since;
  }
  throw std::runtime_error("a call to a dead actor succeeded");
}

double worker_death_ms() {
  std::vector<double> times;
  for (int i = 0; i < 20; ++i) {
    auto actor = spawn<Echo>(ActorOptions());
    int pid = actor.call<&Echo::pid>().get();
    auto call = actor.call<&Echo::spin>(60.0);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));  // it runs
    double begin = seconds_now();
    ::kill(pid, SIGKILL);
    times.push_back(time_to_fail(std::move(call), begin) * 1e3);
  }
  return median(times);
}

NodeDescription far_node() {
  const char* name = std::getenv("TROUPE_BENCH_NODE");
  for (;;) {
    for (auto& node : nodes()) {
      if (node.alive && name != nullptr && node.name == name) return node;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

// All processes of the far host are stopped, as if it were cut off or had frozen.
double silent_host_ms() {
  auto node = far_node();
  auto actor = spawn<Echo>(ActorOptions().node(node.name));
  int pid = actor.call<&Echo::pid>().get();
  auto call = actor.call<&Echo::spin>(60.0);
  std::this_thread::sleep_for(std::chrono::milliseconds(500));  // heartbeats are regular
  double begin = seconds_now();
  for (int one : {node.pid, pid}) ::kill(one, SIGSTOP);
  double took = time_to_fail(std::move(call), begin) * 1e3;
  for (int one : {node.pid, pid}) ::kill(one, SIGCONT);
  return took;
}

}  // namespace

std::vector<Case> death_cases() {
  return {{"worker_death", "ms", "time from SIGKILL of an actor's process to the caller's error",
           worker_death_ms, nullptr},
          {"silent_host", "ms", "time from pausing all processes of a remote host to the caller's error",
           silent_host_ms, nullptr}};
}

}  // namespace troupe::bench
