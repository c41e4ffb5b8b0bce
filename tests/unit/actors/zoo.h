// The actor classes of the call tests.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/actors/world.h"
#include "troupe/context.h"
#include "troupe/task.h"
#include "troupe/when.h"

namespace troupe::test {

// What tests and actors, which share a process here, tell one another.
struct Board {
  std::mutex mutex;
  std::condition_variable changed;
  int arrived = 0, passes = 0, yielded = 0, ended = 0, made = 0, destroyed = 0;
  bool saw_cancel = false;
  std::vector<int> log;

  void set(const std::function<void()>& f) {
    std::lock_guard lock(mutex);
    f();
    changed.notify_all();
  }
  void await(const std::function<bool()>& f) {
    std::unique_lock lock(mutex);
    changed.wait(lock, f);
  }
  template <class T>
  T get(T Board::* what) {
    std::lock_guard lock(mutex);
    return this->*what;
  }
  void reset() {
    std::lock_guard lock(mutex);
    arrived = passes = yielded = ended = made = destroyed = 0;
    saw_cancel = false;
    log.clear();
  }
};
inline Board board;
inline Ref<detail::FutureState<int>> later;  // what Zoo::go_on_later() waits for

// Lets blocked methods go when a test ends early, so that their lanes can stop. Declared after the World.
struct OpenAtEnd {
  ~OpenAtEnd() {
    board.set([] { board.passes = 1'000'000; });
  }
};

struct Point {
  int x = 0;
  double y = 0;
  std::string label;
  bool operator==(const Point&) const = default;
};

class TooBig : public std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct Animal {
  int legs() { return 4; }
  int age = 7;
  int years() const noexcept { return age; }
};

class Zoo : public Animal {
 public:
  Zoo() {
    board.set([] { ++board.made; });
  }
  ~Zoo() {
    board.set([] { ++board.destroyed; });
  }
  int add(int x) { return sum_ += x; }
  int sum() const { return sum_; }
  void note(int x) {
    board.set([x] { board.log.push_back(x); });
  }
  int block(int x) {
    board.set([] { ++board.arrived; });
    board.await([] { return board.passes > 0; });
    board.set([] { --board.passes; });
    return x;
  }
  int until_cancelled() {
    board.set([] { ++board.arrived; });
    while (!context().cancelled()) std::this_thread::yield();
    board.set([] { board.saw_cancel = true; });
    return 0;
  }
  // Reads nothing before it is let go.
  int block_until_cancelled() {
    block(0);
    return until_cancelled();
  }
  Point move_point(Point p) { return {p.x + 1, p.y * 2, p.label + "!"}; }
  std::unique_ptr<std::string> move_only(std::unique_ptr<std::string> text,
                                         std::vector<std::unique_ptr<int>> more) {
    for (auto& n : more) *text += std::to_string(*n);
    return text;
  }
  int over(int x) { return x; }
  std::string over(const std::string& x) const { return x + x; }
  [[gnu::noinline]] int fail(const std::string& what) { throw TooBig(what); }
  std::string big(std::size_t size) { return std::string(size, 'x'); }
  std::size_t size_of(const std::string& text) { return text.size(); }
  Generator<int> count(int n) {
    for (int i = 0; i < n; ++i) {
      board.set([] { ++board.yielded; });
      co_yield i;
    }
    board.set([] { ++board.ended; });
  }
  Generator<std::string> texts(int n, std::size_t size) {
    for (int i = 0; i < n; ++i) co_yield std::string(size, static_cast<char>('a' + i % 26));
    throw TooBig("after the last text");
  }
  // What is destroyed with it waits for another actor.
  Generator<int> count_and_part(std::uint64_t from) {
    struct Farewell {
      std::uint64_t from;
      ~Farewell() { here<Zoo>(from).call<&Zoo::block>(0).get(); }
    } farewell{from};
    for (int i = 0;; ++i) co_yield i;
  }
  std::uint64_t self() { return context().id().value; }
  // The calls of a chain: this actor asks the next, and waits.
  int ask(std::vector<std::uint64_t> chain) {
    if (chain.empty()) return 1;
    std::uint64_t next = chain.front();
    chain.erase(chain.begin());
    return 1 + here<Zoo>(next).call<&Zoo::ask>(chain).get();
  }
  Task<int> ask_softly(std::vector<std::uint64_t> chain) {
    if (chain.empty()) co_return 1;
    std::uint64_t next = chain.front();
    chain.erase(chain.begin());
    auto answer = here<Zoo>(next).call<&Zoo::ask_softly>(chain);
    int got = co_await answer;
    co_return got + 1;
  }
  Future<int> ask_by_future(std::vector<std::uint64_t> chain) {
    std::uint64_t next = chain.front();
    chain.erase(chain.begin());
    if (chain.empty()) return here<Zoo>(next).call<&Zoo::legs>();
    return here<Zoo>(next).call<&Zoo::ask_by_future>(chain);
  }
  Future<int> ask_and_add(std::vector<std::uint64_t> chain) {
    std::uint64_t next = chain.front();
    chain.erase(chain.begin());
    return here<Zoo>(next).call<&Zoo::ask>(chain).then([](int x) { return x + 1; });
  }
  // Its end does not keep it from asking again; that of its lane does.
  int ask_for_ever(std::uint64_t next) {
    while (!Lane::own()->stopping()) {
      try {
        int legs = here<Zoo>(next).call<&Zoo::legs>().get();
        board.set([] { ++board.arrived; });
        return legs;
      } catch (const Failure&) {
      }
    }
    return 0;
  }
  // What a future of it fails with is no word of its own end.
  Future<int> pass_on_a_death() {
    auto state = Ref<detail::FutureState<int>>::adopt(new detail::FutureState<int>(*Lane::own()));
    state->fail(Error(ErrorKind::actor_died, "somebody"));
    return Future<int>(state);
  }
  // Asks until it is its turn.
  int take_turn(std::uint64_t gate, int turn) {
    auto at = here<Zoo>(gate);
    while (at.call<&Zoo::sum>().get() != turn) {
    }
    return at.call<&Zoo::add>(1).get();
  }
  // The same as ask(), but all of a round begin before one asks the next.
  int ask_in_a_round(std::uint64_t next, int size) {
    board.set([] { ++board.arrived; });
    board.await([size] { return board.arrived % size == 0; });
    return here<Zoo>(next).call<&Zoo::legs>().get();
  }
  // The call back has long arrived when the method begins to wait for it.
  int ask_late(std::uint64_t next) {
    return here<Zoo>(next).call<&Zoo::call_back_late>(context().id().value).get(std::chrono::seconds(60));
  }
  int call_back_late(std::uint64_t to) {
    auto legs = here<Zoo>(to).call<&Zoo::legs>();
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    return legs.get();
  }
  // Waits for a while at a time, and not for ever.
  int ask_patiently(std::uint64_t next) {
    board.set([] { ++board.arrived; });
    board.await([] { return board.arrived % 2 == 0; });
    auto legs = here<Zoo>(next).call<&Zoo::legs>();
    for (int i = 0; i < 75; ++i) {
      if (legs.wait_for(std::chrono::milliseconds(20))) return legs.get();
    }
    return -1;
  }
  // Asks what needs this actor too, and waits for the other one alone, for the first of both, or for both.
  enum Wait { other, first, both };
  int ask_two(std::uint64_t visitor, std::uint64_t blocker, int wait) {
    std::vector<Future<int>> calls;
    calls.push_back(here<Zoo>(visitor).call<&Zoo::visit>(context().id().value));
    auto blocked = here<Zoo>(blocker).call<&Zoo::block>(7);
    if (wait == other) return std::move(blocked).then([](int x) { return x; }).get();
    calls.push_back(std::move(blocked));
    if (wait == first) return when_any(std::move(calls)).get().value;
    return when_all(std::move(calls)).get().back();
  }
  int visit(std::uint64_t next) {
    int legs = here<Zoo>(next).call<&Zoo::legs>().get();
    note(legs);
    return legs;
  }
  // The one it asks calls back, and does not wait for that.
  int subscribe(std::uint64_t visitor) {
    return here<Zoo>(visitor).call<&Zoo::call_back>(context().id().value).get();
  }
  int call_back(std::uint64_t next) {
    (void)here<Zoo>(next).call<&Zoo::note>(5);
    return 1;
  }
  // Goes on when the test answers, if it is still there.
  int go_on_later() {
    later = Ref<detail::FutureState<int>>::adopt(new detail::FutureState<int>(*Lane::own()));
    (void)Future<int>(later).then([this](int x) {
      sum_ += x;
      note(static_cast<int>(context().id().value - actor_of({7}, 0).value));
    });
    return 1;
  }
  // Each item needs its reader, which waits for it.
  Generator<int> items_of(std::uint64_t reader) {
    auto legs = here<Zoo>(reader).call<&Zoo::legs>();
    co_yield co_await legs;
  }
  int read_items(std::uint64_t from) {
    int sum = 0;
    auto items = here<Zoo>(from).call<&Zoo::items_of>(context().id().value);
    for (int item : items) sum += item;
    return sum;
  }
  // Its continuation needs this actor, whose method answers when that is done.
  Future<int> answer_after_visit(std::uint64_t visitor) {
    std::uint64_t self = context().id().value;
    return here<Zoo>(visitor).call<&Zoo::legs>().then(
        [=](int) { return here<Zoo>(visitor).call<&Zoo::visit>(self).get(); });
  }
  // While it waits, a continuation of an earlier call waits as well, and is done first.
  int wait_beside(std::uint64_t quick, std::uint64_t visitor) {
    (void)here<Zoo>(quick).call<&Zoo::legs>().then([this, quick](int) {
      note(here<Zoo>(quick).call<&Zoo::legs>().get());
      board.set([] { ++board.passes; });
    });
    return here<Zoo>(visitor).call<&Zoo::visit_when_let>(context().id().value).get();
  }
  int visit_when_let(std::uint64_t next) {
    block(0);
    return here<Zoo>(next).call<&Zoo::legs>().get();
  }
  int start_aside() {
    auto aside = []() -> Task<int> { co_return 1; };
    return start(aside()).get();
  }
  Future<int> ask_to_tell(std::uint64_t next) {
    return here<Zoo>(next).call<&Zoo::tell_back>(context().id().value);
  }
  int tell_back(std::uint64_t to) {
    here<Zoo>(to).tell<&Zoo::note>(5);
    return 1;
  }
  Future<int> pass_on(std::uint64_t next, int x) { return here<Zoo>(next).call<&Zoo::add>(x); }
  Task<int> sum_of_all(std::vector<std::uint64_t> others) {
    std::vector<Future<int>> futures;
    for (auto id : others) futures.push_back(here<Zoo>(id).call<&Zoo::add>(1));
    auto all = when_all(std::move(futures));
    auto values = co_await all;
    int total = 0;
    for (int v : values) total += v;
    co_return total;
  }
  int wait_in_get(std::uint64_t other) { return here<Zoo>(other).call<&Zoo::until_cancelled>().get(); }
  Future<int> wait_for_end_of(std::uint64_t other) {
    return here<Zoo>(other).call<&Zoo::until_cancelled>().then([](int x) { return x; });
  }
  Generator<int> items_when_let(int n) {
    for (int i = 0; i < n; ++i) co_yield block(i);
  }
  Task<int> await_twice() {
    auto legs = here<Zoo>(context().id().value).call<&Zoo::legs>();
    legs.cancel();
    try {
      co_await legs;
    } catch (const Cancelled&) {
    }
    co_return co_await legs;
  }
  Task<void> wait_and_see(std::uint64_t helper) {
    auto wait = here<Zoo>(helper).call<&Zoo::block>(1);
    try {
      co_await wait;
    } catch (const Cancelled&) {
    }
    board.set([cancelled = context().cancelled()] {
      board.saw_cancel = cancelled;
      ++board.ended;
    });
  }

 private:
  int sum_ = 0;
};

// Waits in its constructor, and in its destructor.
class Foundling {
 public:
  static inline std::atomic<std::uint64_t> friend_id{0};
  Foundling() : legs_(ask()) {}
  ~Foundling() {
    int legs = ask();
    board.set([legs] { board.log.push_back(legs); });
  }
  int legs() { return legs_; }

 private:
  static int ask() {
    return here<Zoo>(friend_id).call<&Zoo::legs>().then([](int x) { return x + 1; }).get();
  }
  int legs_;
};

// Several calls in progress: the first waits for what the second brings.
class Meeting {
 public:
  Task<int> meet(std::uint64_t helper, int x) {
    board.set([] { ++board.arrived; });
    auto wait = here<Zoo>(helper).call<&Zoo::block>(x);
    int got = co_await wait;
    co_return got;
  }
  int present() { return board.get(&Board::arrived); }
};

}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Zoo> =
    troupe::describe<troupe::test::Zoo>("Zoo")
        .methods<&troupe::test::Zoo::add, &troupe::test::Zoo::sum, &troupe::test::Zoo::note,
                 &troupe::test::Zoo::block, &troupe::test::Zoo::until_cancelled,
                 &troupe::test::Zoo::block_until_cancelled, &troupe::test::Zoo::move_point,
                 &troupe::test::Zoo::move_only, troupe::overload<int(int)>(&troupe::test::Zoo::over),
                 troupe::overload<std::string(const std::string&) const>(&troupe::test::Zoo::over),
                 &troupe::test::Zoo::fail, &troupe::test::Zoo::big, &troupe::test::Zoo::size_of,
                 &troupe::test::Zoo::count, &troupe::test::Zoo::texts, &troupe::test::Zoo::self,
                 &troupe::test::Zoo::ask, &troupe::test::Zoo::take_turn, &troupe::test::Zoo::ask_for_ever,
                 &troupe::test::Zoo::pass_on_a_death, &troupe::test::Zoo::ask_in_a_round,
                 &troupe::test::Zoo::ask_by_future, &troupe::test::Zoo::ask_softly,
                 &troupe::test::Zoo::pass_on, &troupe::test::Zoo::sum_of_all,
                 &troupe::test::Zoo::wait_and_see, &troupe::test::Zoo::ask_patiently,
                 &troupe::test::Zoo::ask_late, &troupe::test::Zoo::call_back_late,
                 &troupe::test::Zoo::ask_to_tell, &troupe::test::Zoo::tell_back, &troupe::test::Zoo::ask_two,
                 &troupe::test::Zoo::visit, &troupe::test::Zoo::ask_and_add, &troupe::test::Zoo::subscribe,
                 &troupe::test::Zoo::call_back, &troupe::test::Zoo::go_on_later,
                 &troupe::test::Zoo::start_aside, &troupe::test::Zoo::items_of,
                 &troupe::test::Zoo::read_items, &troupe::test::Zoo::answer_after_visit,
                 &troupe::test::Zoo::wait_in_get, &troupe::test::Zoo::wait_for_end_of,
                 &troupe::test::Zoo::items_when_let, &troupe::test::Zoo::await_twice,
                 &troupe::test::Zoo::wait_beside, &troupe::test::Zoo::visit_when_let,
                 &troupe::test::Zoo::count_and_part, &troupe::test::Zoo::legs, &troupe::test::Zoo::years>();
template <>
inline constexpr auto troupe::actor<troupe::test::Foundling> =
    troupe::describe<troupe::test::Foundling>("Foundling").methods<&troupe::test::Foundling::legs>();
template <>
inline constexpr auto troupe::actor<troupe::test::Meeting> =
    troupe::describe<troupe::test::Meeting>("Meeting")
        .methods<&troupe::test::Meeting::meet, &troupe::test::Meeting::present>()
        .concurrent(4);
