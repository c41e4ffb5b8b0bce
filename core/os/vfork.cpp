#include "core/os/vfork.h"

#include <linux/sched.h>
#include <signal.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstdint>

// A sanitizer must know about every process and stack.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define TROUPE_IS_SANITIZED
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define TROUPE_IS_SANITIZED
#endif
#endif

namespace troupe {

#if defined(__x86_64__) && !defined(TROUPE_IS_SANITIZED)

std::optional<pid_t> vfork_without_handlers(void (*run)(void*), void* argument) {
  // The dynamic linker saves all vector registers here when the child first calls a library function.
  alignas(16) char stack[32 << 10];
  clone_args args{};
  args.flags = CLONE_VM | CLONE_VFORK | CLONE_CLEAR_SIGHAND;
  args.exit_signal = SIGCHLD;
  args.stack = reinterpret_cast<std::uintptr_t>(stack);
  args.stack_size = sizeof stack;
  // glibc has no wrapper for clone3, and the child cannot return from syscall() because its stack is empty.
  long result = SYS_clone3;
  asm volatile(
      "syscall\n"
      "test %%rax, %%rax\n"
      "jnz 1f\n"
      "mov %[argument], %%rdi\n"
      "call *%[run]\n"
      "ud2\n"
      "1:"
      : "+a"(result)
      : "D"(&args), "S"(sizeof args), [run] "b"(run), [argument] "d"(argument)
      : "rcx", "r11", "cc", "memory");
  if (result > 0) return static_cast<pid_t>(result);
  if (result != -EAGAIN && result != -ENOMEM) return std::nullopt;
  errno = static_cast<int>(-result);
  return -1;
}

#else

std::optional<pid_t> vfork_without_handlers(void (*)(void*), void*) { return std::nullopt; }

#endif

}  // namespace troupe
