#include "actors/serve/gateway/listening.h"

#include <gtest/gtest.h>

namespace troupe::serve {

TEST(HttpThreads, LeaveACpuOnlyForLocalClients) {
  EXPECT_EQ(http_threads("localhost", 4), 3);
  EXPECT_EQ(http_threads("0.0.0.0", 4), 4);
  EXPECT_EQ(http_threads("::1", 1), 1);
  EXPECT_EQ(http_threads("127.0.0.1", 0), 1);
  EXPECT_EQ(http_threads("127.0.0.1", 64), 8);
}

}  // namespace troupe::serve
