#include "runtime/process/crash_report.h"

#include <execinfo.h>
#include <fmt/core.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csetjmp>
#include <csignal>
#include <cstring>
#include <system_error>

#include "core/base/clock.h"
#include "core/os/futex.h"
#include "core/os/signals.h"
#include "runtime/call/backtrace.h"
#include "runtime/call/running_code.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kSymbolTimeout{5};
constexpr std::size_t kMaxCrashFrames = 32, kMaxCrashLine = 400;

// Finding the names of functions allocates, and the crashing thread may hold the lock of a corrupt heap. A
// thread that has never allocated therefore does it.
enum SymbolStage : std::uint32_t { kNoSymbolizer, kIdle, kRequested, kWritten };

struct Crash {
  pid_t process = 0;
  std::atomic<pid_t> thread{0};  // The first thread that has crashed.
  std::atomic<std::uint32_t> stage{kNoSymbolizer};
  sigjmp_buf escape{};  // Leaves a step of the report that has crashed itself.
  mcontext_t registers{};
  std::array<void*, kMaxCrashFrames> frames{};
  std::size_t depth = 0;
} crash;

template <class... A>
void write_line(fmt::format_string<A...> format, A&&... arguments) {
  std::array<char, 1024> line{};
  char* end = fmt::format_to_n(line.data(), line.size() - 1, format, std::forward<A>(arguments)...).out;
  *end++ = '\n';
  [[maybe_unused]] ssize_t written = ::write(STDERR_FILENO, line.data(), end - line.data());
}

void write_symbols() {
  std::vector<std::string> lines = describe_all_frames({crash.frames.data(), crash.depth});
  auto is_caller = [](const std::string& line) { return line.starts_with("troupe::ActorCell::"); };
  if (!lines.empty()) lines.erase(std::find_if(lines.begin() + 1, lines.end(), is_caller), lines.end());
  for (std::size_t i = 0; i < lines.size(); ++i) {
    std::size_t first = i;
    while (i + 1 < lines.size() && lines[i + 1] == lines[first]) ++i;
    write_line("    #{} {}{}", first, lines[first].substr(0, kMaxCrashLine),
               i > first ? fmt::format(" ({} times)", i - first + 1) : "");
  }
  if (lines.size() >= kMaxCrashFrames) write_line("    (deeper frames are omitted)");
}

void run_symbolizer() {
  for (std::uint32_t stage = crash.stage; stage != kRequested; stage = crash.stage)
    futex_wait(crash.stage, stage);
  try {
    write_symbols();
  } catch (const std::exception&) {
    return;  // The crashing thread writes the addresses.
  }
  crash.stage = kWritten;
  futex_wake_all(crash.stage);
}

void write_heading(int signal, const siginfo_t& info) {
  auto code = describe_running(current());
  const char* name = ::sigabbrev_np(signal);
  if (info.si_code > 0 && (signal == SIGSEGV || signal == SIGBUS))
    write_line("=={}==ERROR: SIG{} at address {} in {}", crash.process, name, info.si_addr, code.data());
  else if (info.si_code <= 0 && info.si_pid != crash.process)
    write_line("=={}==ERROR: SIG{} from process {} in {}", crash.process, name, info.si_pid, code.data());
  else
    write_line("=={}==ERROR: SIG{} in {}", crash.process, name, code.data());
}

// A call through a bad pointer leaves no frame to unwind, so this returns to the caller.
void undo_bad_call([[maybe_unused]] const siginfo_t& info, [[maybe_unused]] mcontext_t& registers) {
  [[maybe_unused]] auto address = reinterpret_cast<std::uintptr_t>(info.si_addr);
#if defined(__x86_64__)
  if (static_cast<std::uintptr_t>(registers.gregs[REG_RIP]) != address) return;
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the register holds an address.
  registers.gregs[REG_RIP] = *reinterpret_cast<greg_t*>(registers.gregs[REG_RSP]) - 1;
  registers.gregs[REG_RSP] += sizeof(greg_t);
#elif defined(__aarch64__)
  if (registers.pc == address) registers.pc = registers.regs[30] - 1;
#endif
}

_Unwind_Reason_Code add_frame(_Unwind_Context* context, void* /*unused*/) {
  int was_interrupted = 0;
  std::uintptr_t address = _Unwind_GetIPInfo(context, &was_interrupted);
  if (address == 0 || (crash.depth == 0 && was_interrupted == 0))
    return _URC_NO_REASON;  // The handler's own.
  // NOLINTNEXTLINE(performance-no-int-to-ptr): frames are return addresses, which follow their instruction.
  crash.frames[crash.depth++] = reinterpret_cast<void*>(address + was_interrupted);
  return crash.depth < crash.frames.size() ? _URC_NO_REASON : _URC_END_OF_STACK;
}

void collect_frames(int signal, const siginfo_t& info, mcontext_t& registers) {
  if (signal == SIGSEGV && info.si_code > 0) undo_bad_call(info, registers);
  _Unwind_Backtrace(add_frame, nullptr);
}

void write_stack() {
  std::uint32_t idle = kIdle;
  if (crash.stage.compare_exchange_strong(idle, kRequested)) {
    futex_wake_all(crash.stage);
    std::int64_t end = deadline_after(kSymbolTimeout);
    for (std::int64_t now = steady_ns(); crash.stage == kRequested && now < end; now = steady_ns())
      futex_wait(crash.stage, kRequested, end - now);
  }
  if (crash.stage != kWritten)
    ::backtrace_symbols_fd(crash.frames.data(), static_cast<int>(crash.depth), STDERR_FILENO);
}

// The signal arrives when the handler has returned, so a core dump shows the original fault.
void raise_again(int signal, siginfo_t* info) {
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, signal);
  ::pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
  std::signal(signal, SIG_DFL);
  if (::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), ::gettid(), signal, info) != 0) std::raise(signal);
}

// NOLINTBEGIN(cert-err52-cpp): only a jump can leave a nested signal handler.
void on_crash(int signal, siginfo_t* info, void* context) {
  if (::getpid() != crash.process) return raise_again(signal, info);  // This is a forked child.
  pid_t first = 0;
  if (!crash.thread.compare_exchange_strong(first, ::gettid())) {
    if (first == ::gettid()) ::siglongjmp(crash.escape, 1);
    for (;;) ::pause();  // The first thread terminates the process.
  }
  mcontext_t& registers = static_cast<ucontext_t*>(context)->uc_mcontext;
  crash.registers = registers;
  if (sigsetjmp(crash.escape, 1) == 0) write_heading(signal, *info);
  if (sigsetjmp(crash.escape, 1) == 0) collect_frames(signal, *info, registers);
  if (sigsetjmp(crash.escape, 1) == 0) write_stack();
  registers = crash.registers;
  raise_again(signal, info);
}
// NOLINTEND(cert-err52-cpp)

}  // namespace

void report_crashes() {
  crash.process = ::getpid();
  try {
    thread_without_signals(run_symbolizer).detach();
    crash.stage = kIdle;
  } catch (const std::system_error&) {
    crash.stage = kNoSymbolizer;  // Reports have only addresses.
  }
  for (int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT}) {
    struct sigaction action{};
    if (::sigaction(signal, nullptr, &action) != 0 || action.sa_handler != SIG_DFL) continue;
    action.sa_sigaction = on_crash;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
    ::sigaction(signal, &action, nullptr);
  }
}

}  // namespace troupe
