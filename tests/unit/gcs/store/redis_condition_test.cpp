#include "gcs/store/redis_condition.h"

#include <gtest/gtest.h>

namespace troupe::gcs {
namespace {

TEST(RedisCondition, AHealthyServerIsAccepted) {
  RedisCondition found = read_condition(
      "# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:allkeys-lru\r\n# Persistence\r\nloading:0\r\n");
  EXPECT_FALSE(found.loading);
  EXPECT_EQ(found.evicts, "") << "without a limit nothing is dropped";
  EXPECT_EQ(read_condition("maxmemory:100\r\nmaxmemory_policy:noeviction\r\n").evicts, "");
  EXPECT_EQ(read_condition("").evicts, "") << "it may not tell";
}

TEST(RedisCondition, AServerThatEvictsRecordsIsReportedWithTheRemedy) {
  RedisCondition found = read_condition("maxmemory:1048576\r\nmaxmemory_policy:volatile-lru\r\n");
  EXPECT_NE(found.evicts.find("maxmemory-policy from volatile-lru to noeviction"), std::string::npos);
}

TEST(RedisCondition, ALoadingServerReportsItsProgress) {
  RedisCondition found =
      read_condition("loading:1\r\nloading_loaded_bytes:4096\r\nloading_loaded_perc:43.20\r\n");
  EXPECT_TRUE(found.loading);
  EXPECT_EQ(found.loaded, 4096u);
  EXPECT_EQ(found.progress(), "it is loading its data, 43.20 % so far");
}

}  // namespace
}  // namespace troupe::gcs
