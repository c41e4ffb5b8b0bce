// Notices whether a program obtained random seeds before it created its Runtime. Forked workers would all
// inherit the same generator state, so the workers of such a program are executed instead.
//
// entropy.cpp defines std::random_device's draw, getrandom, getentropy, arc4random and the seeding functions
// of the C library as weak symbols that record the call and then do the usual work. Thread-safe.
#pragma once

#include <cstdint>

namespace troupe::entropy {

// A hash of the seeds that were passed to srand, srandom and srand48 so far, or 0 if there were none.
std::uint64_t c_seeds();
// Passes the driver's c_seeds() to a zygote. Seeds that are the same in both processes are constants.
void set_driver_seeds(std::uint64_t seeds);

// Whether this process has drawn entropy, or has used a seed that is not a constant. It is always true if
// Troupe is linked into a shared library.
bool was_drawn();

}  // namespace troupe::entropy
