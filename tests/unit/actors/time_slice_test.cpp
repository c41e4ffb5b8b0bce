#include "troupe/detail/time_slice.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <fstream>
#include <string>
#include <thread>

namespace troupe::detail {
namespace {

// Returns 0 if the kernel does not show it.
long own_time_slice() {
  std::ifstream in("/proc/thread-self/sched");
  long nanoseconds = 0;
  for (std::string word; in >> word;) {
    if (word == "se.slice" && in >> word >> nanoseconds) break;
  }
  return nanoseconds;
}

TEST(ShortTimeSlice, AppliesToOneThreadUntilItIsDestroyed) {
  const long usual = own_time_slice();
  const int nice = ::getpriority(PRIO_PROCESS, 0);
  {
    ShortTimeSlice slice;
    EXPECT_EQ(::getpriority(PRIO_PROCESS, 0), nice);
    if (own_time_slice() == usual)
      GTEST_SKIP() << "this kernel or priority does not allow a custom time slice";
    EXPECT_LT(own_time_slice(), usual);
    std::thread([usual] { EXPECT_EQ(own_time_slice(), usual); }).join();
  }
  EXPECT_EQ(own_time_slice(), usual);
}

}  // namespace
}  // namespace troupe::detail
