// Deadlocks that only the head can see. The node has one unit of the resource that the case is named after.
#include <troupe/gang.h>
#include <troupe/timer.h>

#include <thread>

#include "program.h"

using namespace workers;
using troupe::ActorOptions;
using troupe::Handle;

class Relay {
 public:
  int ping() { return 1; }
  int through_any(const Handle<Relay>& other);
  int through_thread(const Handle<Relay>& other);
};

class Pair {
 public:
  troupe::Task<int> descend(Handle<Pair> self, int depth);
};

template <>
inline constexpr auto troupe::actor<Relay> =
    troupe::describe<Relay>("Relay").methods<&Relay::ping, &Relay::through_any, &Relay::through_thread>();
template <>
inline constexpr auto troupe::actor<Pair> =
    troupe::describe<Pair>("Pair").methods<&Pair::descend>().concurrent(2);

int Relay::through_any(const Handle<Relay>& other) {
  std::vector<troupe::Future<int>> calls;
  calls.push_back(other.call<&Relay::ping>());
  calls.push_back(other.call<&Relay::ping>());
  return troupe::when_any(std::move(calls)).get().value;
}

int Relay::through_thread(const Handle<Relay>& other) {
  troupe::Error error;
  std::thread([&] { error = failure_of([&] { other.call<&Relay::ping>().get(); }); }).join();
  troupe::throw_failure(error);
}

troupe::Task<int> Pair::descend(Handle<Pair> self, int depth) {
  if (depth == 0) co_return 0;
  co_return co_await self.call<&Pair::descend>(self, depth - 1);
}

namespace {

void expect_deadlock(const std::function<void()>& action) {
  std::string message = failure_of(action).describe();
  check(message.find("deadlock: ") != std::string::npos, "expected a deadlock, got " + message);
}

Handle<Relay> holder(const std::string& resource) {
  return troupe::spawn<Relay>(ActorOptions().resource(resource, 1));
}

void cycle_through_any() {
  auto relay = troupe::spawn<Relay>(ActorOptions().isolation(troupe::Isolation::light));
  expect_deadlock([&] { relay.call<&Relay::through_any>(relay).get(); });
}

void cycle_through_thread() {
  auto relay = troupe::spawn<Relay>();
  expect_deadlock([&] { relay.call<&Relay::through_thread>(relay).get(); });
}

void all_slots_wait() {
  auto pair = troupe::spawn<Pair>();
  expect_deadlock([&] { pair.call<&Pair::descend>(pair, 2).get(); });
  check(pair.call<&Pair::descend>(pair, 1).get() == 0, "the actor serves again");
}

void gang_lacks_resources() {
  auto kept = holder("gang");
  kept.call<&Relay::ping>().get();
  troupe::PlacementGroup gang(1, troupe::Bundle().resource("gang", 1));
  check(failure_of([&] { gang.placed().get(); }).kind == troupe::ErrorKind::cycle,
        "the error is a CycleError");
  kept.kill().get();
  gang.placed().get();
}

void timer_releases() {
  auto kept = holder("timer");
  kept.call<&Relay::ping>().get();
  auto timer = troupe::every(3s, [&] {
    if (std::filesystem::exists("go")) (void)kept.kill();
  });
  holder("timer").call<&Relay::ping>().get();
}

}  // namespace

int main(int argc, char** argv) {
  return run_case(argc, argv, troupe::classes<Relay, Pair>,
                  {{"any", cycle_through_any},
                   {"thread", cycle_through_thread},
                   {"slots", all_slots_wait},
                   {"gang", gang_lacks_resources},
                   {"timer", timer_releases}});
}
