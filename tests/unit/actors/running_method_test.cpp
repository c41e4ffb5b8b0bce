// Messages, calls and cancellations of a method that keeps running and never waits in the library.
#include <gtest/gtest.h>

#include <future>

#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

// Waits only through `board`, as a method might wait for a file or its own condition variable.
class Busy {
 public:
  int ask_and_work(std::uint64_t other) {
    auto answer = here<Zoo>(other).call<&Zoo::block>(3);
    board.await([] { return board.arrived > 0; });
    board.set([] { ++board.passes; });
    return answer.get();
  }
  int tell_and_work(std::uint64_t other) {
    here<Zoo>(other).tell<&Zoo::note>(7);
    board.await([] { return !board.log.empty(); });
    return 1;
  }
  // Sends more than a ring or a socket can buffer.
  int send_much_and_work(std::uint64_t other) {
    std::vector<Future<std::size_t>> answers;
    answers.reserve(8);
    for (int i = 0; i < 8; ++i)
      answers.push_back(here<Zoo>(other).call<&Zoo::size_of>(std::string(4 << 20, 'x')));
    auto last = here<Zoo>(other).call<&Zoo::note>(1);
    board.await([] { return !board.log.empty(); });
    std::size_t sum = 0;
    for (auto& answer : answers) sum += answer.get();
    last.get();
    return static_cast<int>(sum >> 20);
  }
  int poll(std::uint64_t other) {
    auto answer = here<Zoo>(other).call<&Zoo::legs>().then([](int legs) { return legs + 1; });
    while (!answer.ready()) std::this_thread::yield();
    return answer.get();
  }
  // Each item must be read before the next is produced.
  Generator<int> items_on_demand(int n) {
    for (int i = 0; i < n; ++i) {
      board.await([i] { return board.passes == i; });
      co_yield i;
    }
  }
  // Waits for a thread that reads the method's own promise. The method makes no call.
  int wait_for_a_reader() {
    auto state = Ref<detail::FutureState<int>>::adopt(new detail::FutureState<int>(*Lane::own()));
    auto reader =
        std::async(std::launch::async, [future = Future<int>(state)]() mutable { return future.get(); });
    detail::run_on(state->lane(), [state] {
      state->value = 5;
      state->finish_value();
    });
    return reader.get();
  }
  // Only a thread of the method reads the reply.
  int read_in_a_thread(std::uint64_t other) {
    return std::async(std::launch::async,
                      [answer = here<Zoo>(other).call<&Zoo::legs>()]() mutable { return answer.get(); })
        .get();
  }
  int give_up(std::uint64_t other) {
    auto answer = here<Zoo>(other).call<&Zoo::until_cancelled>();
    board.await([] { return board.arrived > 0; });
    answer.cancel();
    board.await([] { return board.saw_cancel; });
    return 1;
  }
};

}  // namespace
}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Busy> =
    troupe::describe<troupe::test::Busy>("Busy")
        .methods<&troupe::test::Busy::ask_and_work, &troupe::test::Busy::tell_and_work,
                 &troupe::test::Busy::send_much_and_work, &troupe::test::Busy::poll,
                 &troupe::test::Busy::items_on_demand, &troupe::test::Busy::give_up,
                 &troupe::test::Busy::wait_for_a_reader, &troupe::test::Busy::read_in_a_thread>();

namespace troupe::test {
namespace {

struct Way {
  Join join;
  bool hand_off;
  const char* name;
};

class RunningMethodTest : public ::testing::TestWithParam<Way> {
 protected:
  void SetUp() override { board.reset(); }
  static World::Options options() {
    World::Options out;
    out.join = GetParam().join;
    out.hand_off = GetParam().hand_off;
    out.workers = 2;
    return out;
  }
  World world{options()};
  OpenAtEnd open_at_end;
  Caller<Busy> busy{world.driver(), world.spawn<Busy>(0)};
  std::uint64_t other = world.spawn<Zoo>(1).value;
};
INSTANTIATE_TEST_SUITE_P(, RunningMethodTest,
                         ::testing::Values(Way{Join::ring, false, "Ring"}, Way{Join::ring, true, "LightRing"},
                                           Way{Join::tcp, false, "Tcp"}, Way{Join::tcp, true, "LightTcp"},
                                           Way{Join::local, true, "Local"}),
                         [](const auto& info) { return info.param.name; });

TEST_P(RunningMethodTest, ACallRunsWhileItsCallerWorks) {
  EXPECT_EQ(busy.call<&Busy::ask_and_work>(other).get(), 3);
}

TEST_P(RunningMethodTest, AMessageArrivesWhileItsSenderWorks) {
  EXPECT_EQ(busy.call<&Busy::tell_and_work>(other).get(), 1);
}

TEST_P(RunningMethodTest, ManyMegabytesArriveWhileTheirSenderWorks) {
  EXPECT_EQ(busy.call<&Busy::send_much_and_work>(other).get(), 32);
}

TEST_P(RunningMethodTest, APolledFutureBecomesReady) { EXPECT_EQ(busy.call<&Busy::poll>(other).get(), 5); }

TEST_P(RunningMethodTest, APolledFutureBecomesReadyWhenItsActorSharesTheLane) {
  if (!GetParam().hand_off) GTEST_SKIP() << "an actor with a process of its own shares its lane with nobody";
  EXPECT_EQ(busy.call<&Busy::poll>(world.spawn<Zoo>(0).value).get(), 5);
}

TEST_P(RunningMethodTest, ItemsAreSentWhileTheGeneratorWorks) {
  int next = 0;
  for (int item : busy.call<&Busy::items_on_demand>(20)) {
    EXPECT_EQ(item, next++);
    board.set([] { ++board.passes; });
  }
  EXPECT_EQ(next, 20);
}

TEST_P(RunningMethodTest, ThreadsReadFuturesOfTheMethodThatWaitsForThem) {
  EXPECT_EQ(busy.call<&Busy::wait_for_a_reader>().get(), 5);
  EXPECT_EQ(busy.call<&Busy::read_in_a_thread>(other).get(), 4);
}

TEST_P(RunningMethodTest, ACallIsCancelledWhileItsCallerWorks) {
  EXPECT_EQ(busy.call<&Busy::give_up>(other).get(), 1);
}

}  // namespace
}  // namespace troupe::test
