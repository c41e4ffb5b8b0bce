#include "core/control/loop.h"

#include <gtest/gtest.h>

#include <thread>
#include <vector>

namespace troupe::test {
namespace {

// The order holds whether the loop's own thread or another thread posts the work.
TEST(ControlLoop, WorkRunsInTheOrderPosted) {
  ControlLoop loop;
  std::vector<int> order;
  loop.post([&] {
    loop.post([&] { order.push_back(1); });
    std::thread([&] {
      loop.post([&] {
        order.push_back(2);
        loop.stop();
      });
    }).join();
  });
  loop.run();
  EXPECT_EQ(order, (std::vector<int>{1, 2}));
}

}  // namespace
}  // namespace troupe::test
