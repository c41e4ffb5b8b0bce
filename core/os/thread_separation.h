// The kernel keeps two threads that alternately wake each other on one CPU even if another is idle, because
// only one is runnable at a time. Polling then finds nothing, and each call costs two context switches. So
// one of the threads migrates.
//
// Thread-safe: all state is thread-local.
#pragma once

namespace troupe {

// The number of consecutive waits in which this thread shared its CPU with a link's peer. Links update it.
extern constinit thread_local int waits_on_one_cpu;
inline constexpr int kWaitsBeforeStepping = 8;

// Moves this thread to another of its CPUs without changing its affinity. Returns false if no CPU is idle or
// the last attempt was too recent. Attempts without a lasting effect back off exponentially.
bool move_to_idle_cpu();

// Returns the machine's CPUs minus its currently runnable threads, including the caller.
int spare_cpus();

}  // namespace troupe
