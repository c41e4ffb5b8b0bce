// Lets a thread that does little work between its waits run as soon as it wakes, although other processes
// keep all CPUs busy. The thread gets no larger share of the CPU, and its children are not affected.
//
// An object applies to the thread that creates it, and that thread must destroy it. It has no effect before
// Linux 6.12, or if the thread has a raised priority or another scheduling policy.
#pragma once

namespace troupe::detail {

class ShortTimeSlice {
 public:
  ShortTimeSlice();
  ~ShortTimeSlice();
  ShortTimeSlice(const ShortTimeSlice&) = delete;
  ShortTimeSlice& operator=(const ShortTimeSlice&) = delete;
};

// Has the same effect until the calling thread exits.
void shorten_time_slice();

}  // namespace troupe::detail
