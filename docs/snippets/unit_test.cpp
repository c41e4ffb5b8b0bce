#include <gtest/gtest.h>
#include <troupe/troupe.h>

using namespace std::chrono_literals;

class Counter {
 public:
  int add(int n) { return value_ += n; }

 private:
  int value_ = 0;
};

template <>
inline constexpr auto troupe::actor<Counter> = troupe::describe<Counter>("Counter").methods<&Counter::add>();

TEST(Counter, RestartsWithAFreshState) {
  troupe::Runtime runtime(0, nullptr, troupe::classes<Counter>, troupe::RuntimeOptions().in_process());
  auto counter = troupe::spawn<Counter>(troupe::ActorOptions().max_restarts(1));
  EXPECT_EQ(counter.call<&Counter::add>(2).get(10s), 2);
  counter.restart().get(10s);
  EXPECT_EQ(counter.call<&Counter::add>(3).get(10s), 3);
}
