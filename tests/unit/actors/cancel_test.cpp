// Cancellation reaches all work on a call, and nothing else.
#include <gtest/gtest.h>

#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

class CancelTest : public ::testing::TestWithParam<Join> {
 protected:
  void SetUp() override { board.reset(); }
  static World::Options options() {
    World::Options out;
    out.join = GetParam();
    out.workers = 2;
    out.hand_off = GetParam() == Join::local;
    return out;
  }
  static void expect_cancelled(const Error& error) { EXPECT_EQ(error.kind, ErrorKind::cancelled); }
  static void await_arrivals(int n) {
    board.await([n] { return board.arrived >= n; });
  }
  World world{options()};
  OpenAtEnd open_at_end;
  ActorId near = world.spawn<Zoo>(0), far = world.spawn<Zoo>(1);
  Caller<Zoo> zoo{world.driver(), near}, other{world.driver(), far};
};
INSTANTIATE_TEST_SUITE_P(, CancelTest, ::testing::Values(Join::ring, Join::tcp, Join::local),
                         [](const auto& info) {
                           return info.param == Join::ring  ? "Ring"
                                  : info.param == Join::tcp ? "Tcp"
                                                            : "Local";
                         });

TEST_P(CancelTest, ASuspendedCoroutineResumesAndItsActorServesOtherCalls) {
  auto call = zoo.call<&Zoo::wait_and_see>(far.value);
  await_arrivals(1);
  call.cancel();
  expect_cancelled(failure(std::move(call)));
  EXPECT_EQ(zoo.call<&Zoo::legs>().get(), 4);
}

TEST_P(CancelTest, AReturnedFutureIsCancelled) {
  auto call = zoo.call<&Zoo::wait_for_end_of>(far.value);
  await_arrivals(1);
  call.cancel();
  board.await([] { return board.saw_cancel; });
  EXPECT_EQ(zoo.call<&Zoo::legs>().get(), 4);
}

TEST_P(CancelTest, CancellationPropagatesToAwaitedCalls) {
  auto call = zoo.call<&Zoo::wait_in_get>(far.value);
  await_arrivals(1);
  call.cancel();
  board.await([] { return board.saw_cancel; });
  EXPECT_EQ(zoo.call<&Zoo::legs>().get(), 4);
}

TEST_P(CancelTest, ADeadlinePropagatesLikeACancellation) {
  auto call = zoo.call_with<&Zoo::wait_in_get>(deadline(std::chrono::milliseconds(50)), far.value);
  EXPECT_EQ(failure(std::move(call)).kind, ErrorKind::deadline_exceeded);
  board.await([] { return board.saw_cancel || board.arrived == 0; });
  EXPECT_EQ(zoo.call<&Zoo::legs>().get(), 4);
}

TEST_P(CancelTest, TheCallBehindAContinuationIsCancelled) {
  auto call =
      other.call<&Zoo::until_cancelled>().then([](int x) { return x + 1; }).then([](int x) { return x; });
  await_arrivals(1);
  call.cancel();
  expect_cancelled(failure(std::move(call)));
  board.await([] { return board.saw_cancel; });
}

TEST_P(CancelTest, AllPartsOfACombinedFutureAreCancelled) {
  std::vector<Future<int>> parts;
  parts.push_back(zoo.call<&Zoo::until_cancelled>());
  parts.push_back(other.call<&Zoo::until_cancelled>());
  auto all = when_all(std::move(parts));
  await_arrivals(2);
  all.cancel();
  EXPECT_EQ(zoo.call<&Zoo::legs>().get() + other.call<&Zoo::legs>().get(), 8);

  parts.clear();
  parts.push_back(zoo.call<&Zoo::until_cancelled>());
  parts.push_back(other.call<&Zoo::until_cancelled>());
  auto any = when_any(std::move(parts));
  await_arrivals(4);
  any.cancel();
  EXPECT_EQ(zoo.call<&Zoo::legs>().get() + other.call<&Zoo::legs>().get(), 8);
}

TEST_P(CancelTest, ACancelledReadConsumesNoItem) {
  auto items = zoo.call<&Zoo::items_when_let>(2);
  auto first = items.next_async();
  await_arrivals(1);
  first.cancel();
  expect_cancelled(failure(std::move(first)));
  board.set([] { board.passes = 2; });
  EXPECT_EQ(items.next(), 0);
  EXPECT_EQ(items.next(), 1);
  EXPECT_EQ(items.next(), std::nullopt);
}

TEST_P(CancelTest, UsingAnEmptyFutureThrows) {
  auto empty = [](const std::function<void()>& use) {
    try {
      use();
    } catch (const InvalidArgument& error) {
      return std::string(error.what()).find("this future is empty") != std::string::npos;
    }
    return false;
  };
  Future<int> call = zoo.call<&Zoo::legs>();
  EXPECT_EQ(call.get(), 4);
  Future<int> never;
  for (Future<int>* future : {&call, &never}) {
    EXPECT_FALSE(future->valid());
    EXPECT_TRUE(empty([&] { (void)future->get(); }));
    EXPECT_TRUE(empty([&] { (void)future->get(std::chrono::seconds(1)); }));
    EXPECT_TRUE(empty([&] { (void)future->wait_for(std::chrono::seconds(1)); }));
    EXPECT_TRUE(empty([&] { (void)future->ready(); }));
    EXPECT_TRUE(empty([&] { future->cancel(); }));
    EXPECT_TRUE(empty([&] { (void)std::move(*future).then([](int x) { return x; }); }));
    EXPECT_TRUE(empty([&] {
      std::vector<Future<int>> parts;
      parts.push_back(std::move(*future));
      (void)when_all(std::move(parts));
    }));
  }
  EXPECT_NE(failure(zoo.call<&Zoo::await_twice>()).message.find("this future is empty"), std::string::npos);
}

}  // namespace
}  // namespace troupe::test
