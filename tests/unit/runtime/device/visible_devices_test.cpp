#include "runtime/device/visible_devices.h"

#include <gtest/gtest.h>

namespace troupe::test {
namespace {

TEST(VisibleDevices, AreComparedByIndexOrUuid) {
  const char* identity = "GPU-0123456789abcdef0123456789abcdef";
  EXPECT_TRUE(is_visible_to("all", "3", 0, identity));
  EXPECT_TRUE(is_visible_to("1,3", "all", 3, identity));
  EXPECT_TRUE(is_visible_to("3", "2,3", 1, identity));
  EXPECT_TRUE(is_visible_to("0,GPU-01234567-89ab", "3", 0, identity));
  EXPECT_TRUE(is_visible_to("MIG-01234567-89ab-cdef-0123-456789abcdef", "all", 0, identity));
  EXPECT_FALSE(is_visible_to("1", "2,3", 1, identity));
  EXPECT_FALSE(is_visible_to("13", "all", 1, identity));
  EXPECT_FALSE(is_visible_to("GPU-ffff", "all", 0, identity));
  EXPECT_FALSE(is_visible_to("0", "GPU-01234567", 0, identity));
  EXPECT_FALSE(is_visible_to("", "all", 0, identity));
}

}  // namespace
}  // namespace troupe::test
