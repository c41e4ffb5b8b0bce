#include "troupe/detail/time_slice.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>

namespace troupe::detail {
namespace {

constexpr std::uint64_t kShortestSliceNs = 100'000;
constexpr std::uint64_t kResetOnFork = 1;

// This is the sched_attr of sched_setattr(2), which glibc declares only from version 2.41.
struct SchedulingAttributes {
  std::uint32_t size;
  std::uint32_t policy;
  std::uint64_t flags;
  std::int32_t nice;
  std::uint32_t priority;
  std::uint64_t runtime;
  std::uint64_t deadline;
  std::uint64_t period;
};

// With 0, the thread gets the system's default.
void set_time_slice(std::uint64_t nanoseconds) {
  SchedulingAttributes attributes{};
  if (::syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0) return;
  // With kResetOnFork, children would lose a negative nice value.
  if (attributes.policy != SCHED_OTHER || attributes.nice < 0) return;
  attributes.flags |= kResetOnFork;
  attributes.runtime = nanoseconds;
  ::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

}  // namespace

ShortTimeSlice::ShortTimeSlice() { shorten_time_slice(); }

ShortTimeSlice::~ShortTimeSlice() { set_time_slice(0); }

void shorten_time_slice() { set_time_slice(kShortestSliceNs); }

}  // namespace troupe::detail
