// Asks the kernel whether the threads of this process that wait for no future are doing anything else.
// Thread-safe.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe {

// Returns nothing if a thread of the program runs, sleeps or does I/O, or if the kernel does not tell.
// Otherwise, each waits for another thread of this process, and the result changes when one has woken up.
//
// It ignores the `known` threads, the calling one, and those that block all signals, which belong to
// libraries. Python waits for a batch job on such a thread, while the caller reads an eventfd. So with
// `awaits_jobs`, such a read counts as waiting for another thread.
std::optional<std::uint64_t> wakeups_of_blocked_threads(const std::vector<pid_t>& known, bool awaits_jobs);

}  // namespace troupe
