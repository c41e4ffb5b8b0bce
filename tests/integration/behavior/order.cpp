// Calls from one thread to one actor run in order, also when an argument is a future.
#include <numeric>
#include <stdexcept>

#include "cases.h"

namespace behavior {

using namespace std::chrono_literals;
using troupe::submit;

int identity(int value) { return value; }
int successor(int value) { return value + 1; }
int zero_after(const std::string& gate) {
  await_gate(gate);
  return 0;
}

// Mixes every way to call. Returns whether the log received 0, 1, 2 and so on.
bool keeps_order(const troupe::Handle<Log>& log) {
  std::vector<int> expected(200);
  std::iota(expected.begin(), expected.end(), 0);
  for (int value : expected) {
    if (value % 4 == 0)
      (void)log.call<&Log::add>(submit<&identity>(value));
    else if (value % 4 == 1)
      log.tell<&Log::add>(value);
    else if (value % 4 == 2)
      (void)troupe::Handle<Log>(log.id()).call<&Log::add>(value);
    else
      log.bind<&Log::add>()(value);
  }
  return log.call<&Log::values>().get() == expected;
}

class Planner {
 public:
  bool check_order(const troupe::Handle<Log>& log) { return keeps_order(log); }
  // The gate opens when the messages have arrived, and this never waits for a future meanwhile.
  void report_while_busy(const troupe::Handle<Log>& log) {
    (void)log.call<&Log::add>(submit<&identity>(1));
    log.tell<&Log::add>(2);
    await_gate("reported");
  }
  // Returns whether a call's deadline expires while this method makes quick blocking calls.
  bool expires_between_calls(const troupe::Handle<Log>& log, const troupe::Handle<Log>& stalled) {
    troupe::Promise<int> never;
    log.call<&Log::values>().get();
    auto late = stalled.with(troupe::CallOptions().timeout(1ms)).call<&Log::add>(never.future());
    auto due = std::chrono::steady_clock::now() + 1ms;
    while (std::chrono::steady_clock::now() < due) log.call<&Log::values>().get();
    for (int i = 0; i < 100 && !late.ready(); ++i) log.call<&Log::values>().get();
    return late.ready();
  }
  int chain(int steps) {
    auto last = submit<&zero_after>("chain");
    for (int i = 0; i < steps; ++i) last = submit<&successor>(std::move(last));
    // A long wait looks for cycles, which walks the whole chain.
    auto opener = troupe::sleep_for(3s).then([] { open_gate("chain"); });
    return last.get();
  }
};

}  // namespace behavior

template <>
inline constexpr auto troupe::actor<behavior::Planner> =
    troupe::describe<behavior::Planner>("behavior.Planner")
        .methods<&behavior::Planner::check_order, &behavior::Planner::chain,
                 &behavior::Planner::report_while_busy, &behavior::Planner::expires_between_calls>();

namespace behavior {
namespace {

const troupe::LibraryClasses<Planner> kClasses;

void order_of_every_caller() {
  check(keeps_order(troupe::spawn<Log>()), "the order of main");
  check(keeps_order(troupe::spawn<Log>(troupe::ActorOptions().light())), "the order at a light actor");
  check(troupe::spawn<Planner>().call<&Planner::check_order>(troupe::spawn<Log>()).get(),
        "the order of an actor");
  check(submit<&keeps_order>(troupe::spawn<Log>()).get(), "the order of a function");
}

void held_calls() {
  auto log = troupe::spawn<Log>();
  troupe::Promise<int> first;
  auto waits = log.call<&Log::add>(first.future());
  auto behind = log.call<&Log::add>(2);
  auto canceled = log.call<&Log::add>(3);
  canceled.cancel();
  auto late = log.with(troupe::CallOptions().timeout(20ms)).call<&Log::add>(4);
  check(failure_of([&] { late.get(); }).kind == troupe::ErrorKind::deadline_exceeded,
        "a held call times out");
  std::thread([&] { log.call<&Log::add>(0).get(); }).join();
  first.set_value(1);
  behind.get();
  check(log.call<&Log::values>().get() == std::vector{0, 1, 2}, "only the calls of the same thread are held");

  troupe::Promise<int> failing;
  auto fails = log.call<&Log::add>(failing.future());
  auto next = log.call<&Log::add>(5);
  failing.set_error(troupe::Error(troupe::ErrorKind::not_found, "no value"));
  next.get();
  check(failure_of([&] { fails.get(); }).kind == troupe::ErrorKind::not_found,
        "a failed argument fails its call");

  troupe::Promise<int> never;
  auto abandoned = log.call<&Log::add>(never.future());
  auto last = log.call<&Log::add>(6);
  abandoned.cancel();
  last.get();
  check(log.call<&Log::values>().get() == std::vector{0, 1, 2, 5, 6},
        "a canceled call releases the later calls");
}

void busy_caller() {
  auto log = troupe::spawn<Log>();
  auto busy = troupe::spawn<Planner>().call<&Planner::report_while_busy>(log);
  eventually([&] { return log.call<&Log::values>().get() == std::vector{1, 2}; },
             "the calls of a busy method arrive");
  open_gate("reported");
  busy.get();
}

void deadline_between_calls() {
  auto planner = troupe::spawn<Planner>(troupe::ActorOptions().light());
  auto log = troupe::spawn<Log>();
  auto stalled = troupe::spawn<Log>();
  for (int round = 0; round < 20; ++round)
    check(planner.call<&Planner::expires_between_calls>(log, stalled).get(), "the deadline expires");
}

void long_chain() {
  check(troupe::spawn<Planner>().call<&Planner::chain>(150'000).get() == 150'000, "a long chain in an actor");
}

}  // namespace

Cases order_cases() {
  return {{"order", order_of_every_caller},
          {"held_calls", held_calls},
          {"busy_caller", busy_caller},
          {"deadline_between_calls", deadline_between_calls},
          {"long_chain", long_chain}};
}

}  // namespace behavior
