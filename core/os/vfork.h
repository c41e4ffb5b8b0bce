// A vfork() whose child starts without its parent's signal handlers. That saves the child one system call for
// each signal.
//
// Any thread may call it. The child shares the parent's memory, so it may only make system calls.
#pragma once

#include <sys/types.h>

#include <optional>

namespace troupe {

// Runs `run(argument)` in a new process, and returns when that process has executed a program or exited.
// `run` must not return. Ignored signals stay ignored.
//
// The result is the process ID, or -1 with errno set. There is no result where the system does not support
// the call: before Linux 5.5, on other processors than x86-64, under a sanitizer or emulator, and under a
// seccomp filter that refuses clone3.
std::optional<pid_t> vfork_without_handlers(void (*run)(void*), void* argument);

}  // namespace troupe
