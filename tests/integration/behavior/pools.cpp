// Actor pools, map() and results_of().
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "cases.h"
#include "core/base/clock.h"

namespace behavior {

using namespace std::chrono_literals;

int scale(int value, int factor, const std::string& text) {
  return value * factor + static_cast<int>(text.size());
}

class Member {
 public:
  int set_weight(int weight) {
    weight_ = weight;
    return ::getpid();
  }
  int apply(int value, int offset) const { return value * weight_ + offset; }
  int hold(const std::string& gate) const {
    open_gate(gate + ".started");
    await_gate(gate);
    return 1;
  }

 private:
  int weight_ = 1;
};

}  // namespace behavior

template <>
inline constexpr auto troupe::actor<behavior::Member> =
    troupe::describe<behavior::Member>("behavior.Member")
        .methods<&behavior::Member::set_weight, &behavior::Member::apply, &behavior::Member::hold>();

namespace behavior {
namespace {

const troupe::LibraryClasses<Member> kClasses;

// An unbounded range that counts how far it has been read.
struct Source {
  int* read;
  Source begin() const { return *this; }
  Source end() const { return *this; }
  bool operator!=(const Source&) const { return true; }
  void operator++() { ++*read; }
  int operator*() const { return *read; }
};

void windows() {
  int read = 0;
  int expected = 0;
  for (int result :
       troupe::results_of<&scale>(Source{&read}, troupe::MapOptions().window(3), 10, std::string("ab"))) {
    check(result == expected * 10 + 2, "the fixed arguments follow the element");
    check(read < expected + 3, "no more than the window is submitted");
    if (++expected == 50) break;
  }
  troupe::ActorPool<Member> pool(troupe::ActorOptions(), 2);
  int sum = 0;
  for (int result : pool.map<&Member::apply>(std::vector{1, 2, 3}, troupe::ResultOrder::completion, 100))
    sum += result;
  check(sum == 306, "map() takes an order and fixed arguments");
  check(failure_of([] { troupe::MapOptions().window(0); }).kind == troupe::ErrorKind::invalid_argument,
        "an empty window is rejected");
}

void resizing() {
  troupe::ActorPool<Member> pool(troupe::ActorOptions(), 2);
  auto processes = [&] {
    std::vector<int> pids = pool.call_all<&Member::set_weight>(3).get();
    return std::set(pids.begin(), pids.end());
  };
  std::set<int> first = processes();
  check(first.size() == 2, "call_all() reaches each member once");
  pool.resize(4);
  std::set<int> grown = processes();
  check(grown.size() == 4 && std::includes(grown.begin(), grown.end(), first.begin(), first.end()),
        "growing keeps the members");
  for (int result : pool.map<&Member::apply>(std::vector(100, 2), 0))
    check(result == 6, "every member has the weight");
  auto one = pool.call<&Member::hold>("one");
  auto other = pool.call<&Member::hold>("other");
  await_gate("one.started");
  await_gate("other.started");
  pool.resize(1);
  open_gate("one");
  open_gate("other");
  check(one.get() + other.get() == 2, "a removed member finishes its call");
  check(processes().size() == 1, "shrinking removes members");
  eventually(
      [&] {
        return std::count_if(grown.begin(), grown.end(), [](int pid) { return ::kill(pid, 0) == 0; }) == 1;
      },
      "the removed members exit");
}

void broadcast_order() {
  troupe::ActorPool<Log> pool(troupe::ActorOptions(), 1);
  for (int value : {1, 2, 3}) (void)pool.call<&Log::add>(value);
  (void)pool.call_all<&Log::add>(4);
  (void)pool.call<&Log::add>(5);
  (void)pool.call_all<&Log::add>(6);
  check(pool.call<&Log::values>().get() == std::vector{1, 2, 3, 4, 5, 6}, "call_all() keeps its position");
  pool.resize(3);
  auto everywhere = pool.call_all<&Log::values>();
  pool.resize(1);
  check(everywhere.get().size() == 3, "a removed member finishes call_all()");
}

// A member is killed 5 s after a timeout, so this outlasts that period.
void slow_broadcast() {
  troupe::ActorPool<Member> pool(troupe::ActorOptions(), 1);
  auto loading = pool.call_all<&Member::hold>("loaded");
  await_gate("loaded.started");
  auto impatient = pool.with(troupe::CallOptions().timeout(50ms)).call<&Member::apply>(1, 1);
  check(failure_of([&] { impatient.get(); }).kind == troupe::ErrorKind::deadline_exceeded,
        "the call times out");
  std::this_thread::sleep_for(6s);
  open_gate("loaded");
  check(loading.get() == std::vector{1}, "a member that is busy with call_all() is not replaced");
}

void stuck_member() {
  troupe::ActorPool<Member> pool(troupe::ActorOptions(), 1);
  int first = pool.call<&Member::set_weight>(1).get();
  auto stuck = pool.with(troupe::CallOptions().timeout(1s)).call<&Member::hold>("never");
  check(failure_of([&] { stuck.get(); }).kind == troupe::ErrorKind::deadline_exceeded, "the call times out");
  int next = pool.call<&Member::set_weight>(1).get();
  check(next != first || !is_open("never.started"), "the member is replaced");
}

thread_local int clock_reads = 0;

// A few submissions also do the pool's periodic work, or hand the function to another thread.
void one_clock_read() {
  troupe::simulated_steady_ns = []() -> std::int64_t {
    ++clock_reads;
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
  };
  std::map<int, int> submissions_by_reads;
  for (int i = 0; i < 1000; ++i) {
    clock_reads = 0;
    auto result = troupe::submit<&scale>(i, 1, "");
    if (clock_reads > 0) ++submissions_by_reads[clock_reads];
    result.get();
  }
  auto usual = std::ranges::max_element(submissions_by_reads, {}, [](const auto& one) { return one.second; });
  check(usual != submissions_by_reads.end() && usual->first == 1, "a submission reads the clock once");
}

}  // namespace

Cases pool_cases() {
  return {{"windows", windows},
          {"resizing", resizing},
          {"broadcast_order", broadcast_order},
          {"slow_broadcast", slow_broadcast},
          {"stuck_member", stuck_member},
          {"one_clock_read", one_clock_read}};
}

}  // namespace behavior
