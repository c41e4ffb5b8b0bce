#include "busy.h"

#include <algorithm>
#include <cstdlib>
#include <thread>
#include <vector>

#include "actors.h"
#include "check.h"

namespace probe {
namespace {

using namespace std::chrono_literals;
using troupe::ActorOptions;

// What is meant for an actor that reads nothing fills its link; it can be ended all the same.
void full_link() {
  auto a = troupe::spawn<Worker>(ActorOptions());
  a.call<&Worker::total>().get();
  auto busy = a.call<&Worker::sleep_ms>(600'000);
  const std::string text(60'000, 'x');
  std::vector<troupe::Future<std::string>> behind;
  do behind.push_back(a.call<&Worker::echo>(text));
  while (!behind.back().ready());
  check(failure_of([&] { behind.back().get(); }).kind == troupe::ErrorKind::overloaded, "a full link");
  behind.pop_back();
  // The lane may have refused many calls before this thread saw the first refusal.
  std::erase_if(behind, [](auto& call) {
    return call.ready() && failure_of([&] { call.get(); }).kind == troupe::ErrorKind::overloaded;
  });
  check(behind.size() * text.size() > 200'000'000, "the calls that fill the link");
  a.kill().get();
  check(failure_of([&] { busy.get(); }).kind == troupe::ErrorKind::actor_died, "the call that ran");
  for (auto& call : behind)
    check(failure_of([&] { call.get(); }).kind == troupe::ErrorKind::actor_died, "a call on the full link");
}

// More actors than the machine has cores compute without a pause. Nodes stay, and so does each process.
void all_cores() {
  const char* longer = std::getenv("BUSY_SECONDS");
  const int seconds = longer != nullptr ? std::atoi(longer) : 15;
  std::vector<troupe::Handle<Worker>> actors;
  for (unsigned i = 0; i < 3 * std::max(2u, std::thread::hardware_concurrency()); ++i)
    actors.push_back(troupe::spawn<Worker>(i % 3 == 0 ? ActorOptions().light() : ActorOptions().cpus(0.5)));
  std::vector<int> pids;
  for (auto& actor : actors) pids.push_back(actor.call<&Worker::pid>().get());
  std::vector<troupe::Future<int>> calls;
  for (auto& actor : actors) calls.push_back(actor.call<&Worker::compute>(seconds * 1000));
  auto over = [](const auto& call) { return call.ready(); };
  while (!std::all_of(calls.begin(), calls.end(), over)) {
    auto nodes = troupe::nodes();
    check(nodes.size() == 2, "a node joined anew");
    for (auto& node : nodes) check(node.alive, "node " + node.name + " was taken for dead");
    std::this_thread::sleep_for(100ms);
  }
  for (auto& call : calls) check(call.get() > 0, "a call of a busy actor");
  for (std::size_t i = 0; i < actors.size(); ++i)
    check(actors[i].call<&Worker::pid>().get() == pids[i], "a busy actor was made again");
}

}  // namespace

const std::map<std::string, std::function<void()>>& busy_cases() {
  static const std::map<std::string, std::function<void()>> cases = {{"full_link", full_link},
                                                                     {"all_cores", all_cores}};
  return cases;
}

}  // namespace probe
