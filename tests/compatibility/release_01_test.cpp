// Code of release 0.1 that compiles only at its API level.
#define TROUPE_API_LEVEL 1

#include <gtest/gtest.h>
#include <troupe/actor.h>

namespace {

struct Clerk {};

TEST(Release01, ADescriptionHasTwoBindings) {
  auto [name, concurrency] = troupe::describe<Clerk>("Clerk").concurrent(4);
  EXPECT_STREQ(name, "Clerk");
  EXPECT_EQ(concurrency, 4);
}

}  // namespace
