#include "gcs/head/update_queue.h"

#include <gtest/gtest.h>

namespace troupe::gcs {
namespace {

struct News {
  News(std::uint64_t of, int n) : actor{of}, number(n) {}
  News(News&& other) noexcept : actor(other.actor), number(other.number) { ++moves; }
  News& operator=(News&& other) noexcept {
    actor = other.actor;
    number = other.number;
    ++moves;
    return *this;
  }
  ActorId actor;
  int number;
  static inline std::uint64_t moves = 0;
};

TEST(UpdateQueueTest, NewerTakesThePlaceOfOlder) {
  UpdateQueue<News> queue;
  for (std::uint64_t actor : {1, 2, 3}) queue.add({actor, 1});
  EXPECT_EQ(queue.take().actor, ActorId{1});
  queue.add({3, 2});
  queue.add({1, 2});
  ASSERT_EQ(queue.size(), 3u);
  for (auto [actor, number] : {std::pair{2, 1}, {3, 2}, {1, 2}}) {
    News next = queue.take();
    EXPECT_EQ(next.actor.value, static_cast<std::uint64_t>(actor));
    EXPECT_EQ(next.number, number);
  }
  EXPECT_TRUE(queue.empty());
}

// What is told of many actors at once must not be touched again for each message.
TEST(UpdateQueueTest, TakesConstantTimeForEach) {
  constexpr std::uint64_t kActors = 20'000;
  UpdateQueue<News> queue;
  for (std::uint64_t actor = 1; actor <= kActors; ++actor) queue.add({actor, 1});
  News::moves = 0;
  while (!queue.empty()) queue.take();
  EXPECT_LE(News::moves, 4 * kActors);
}

}  // namespace
}  // namespace troupe::gcs
