// Two threads that wake each other in turns are kept on one CPU by the kernel, though another is idle: each
// sees one runnable thread. There polling finds nothing, and a call costs two switches. So one of them steps
// aside.
//
// Any thread; all state is the calling thread's own.
#pragma once

namespace troupe {

// How many waits in a row this thread has shared its CPU with the other end of a link, which counts them.
extern constinit thread_local int waits_on_one_cpu;
inline constexpr int kWaitsBeforeStepping = 8;

// Moves this thread to another of its CPUs, and leaves it free to run on all of them. False: none is spare,
// or it was tried just now; tries that do not last come ever more seldom.
bool move_to_idle_cpu();

// Of the machine at this instant: CPUs less runnable threads, the caller among them.
int spare_cpus();

}  // namespace troupe
