#include "gcs/head/update_queue.h"

#include <gtest/gtest.h>

namespace troupe::gcs {
namespace {

struct CountedUpdate {
  CountedUpdate(std::uint64_t of, int n) : actor{of}, number(n) {}
  CountedUpdate(CountedUpdate&& other) noexcept : actor(other.actor), number(other.number) { ++moves; }
  CountedUpdate& operator=(CountedUpdate&& other) noexcept {
    actor = other.actor;
    number = other.number;
    ++moves;
    return *this;
  }
  ActorId actor;
  int number;
  static inline std::uint64_t moves = 0;
};

TEST(UpdateQueueTest, ANewerUpdateReplacesAnOlderOne) {
  UpdateQueue<CountedUpdate> queue;
  for (std::uint64_t actor : {1, 2, 3}) queue.add({actor, 1});
  EXPECT_EQ(queue.take().actor, ActorId{1});
  queue.add({3, 2});
  queue.add({1, 2});
  ASSERT_EQ(queue.size(), 3u);
  for (auto [actor, number] : {std::pair{2, 1}, {3, 2}, {1, 2}}) {
    CountedUpdate next = queue.take();
    EXPECT_EQ(next.actor.value, static_cast<std::uint64_t>(actor));
    EXPECT_EQ(next.number, number);
  }
  EXPECT_TRUE(queue.empty());
}

// A backlog of updates for many actors must not be moved again for each message.
TEST(UpdateQueueTest, TakesConstantTimePerUpdate) {
  constexpr std::uint64_t kActors = 20'000;
  UpdateQueue<CountedUpdate> queue;
  for (std::uint64_t actor = 1; actor <= kActors; ++actor) queue.add({actor, 1});
  CountedUpdate::moves = 0;
  while (!queue.empty()) queue.take();
  EXPECT_LE(CountedUpdate::moves, 4 * kActors);
}

}  // namespace
}  // namespace troupe::gcs
