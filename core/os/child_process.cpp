#include "core/os/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/syscall.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

namespace troupe {

Result<Pipe> open_pipe(int flags) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | flags) != 0) return system_error(errno, "cannot create a pipe");
  return Pipe{UniqueFd(ends[0]), UniqueFd(ends[1])};
}

Result<ChildProcess> ChildProcess::spawn(const SpawnOptions& options) {
  auto pid = spawn_process(options);
  if (!pid) return pid.error();
  return ChildProcess(*pid, options.new_group || options.new_session);
}

ChildProcess::ChildProcess(pid_t pid, bool has_group)
    : pid_(pid), has_group_(has_group), exit_(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0))) {}

ChildProcess::ChildProcess(ChildProcess&& other) noexcept
    : pid_(other.release()),
      has_group_(other.has_group_),
      exit_(std::move(other.exit_)),
      status_(other.status_) {}

ChildProcess::~ChildProcess() {
  if (pid_ == 0 || poll()) return;
  signal(SIGKILL);
  wait_for(kKillTimeout);
}

void ChildProcess::signal(int number) const {
  // The ID of a reaped process may be reused, but not while its group has members.
  if (pid_ != 0 && (has_group_ || !status_)) ::kill(has_group_ ? -pid_ : pid_, number);
}

std::optional<int> ChildProcess::poll() {
  if (!status_ && pid_ != 0) status_ = reap_child(pid_);
  return status_;
}

std::optional<int> ChildProcess::wait_for(std::chrono::steady_clock::duration timeout) {
  using std::chrono::milliseconds;
  auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!poll()) {
    auto left = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left.count() <= 0) break;
    pollfd exited{exit_.get(), POLLIN, 0};
    ::poll(&exited, 1, static_cast<int>(std::min(left, milliseconds(exit_ ? 60'000 : 2)).count()));
  }
  return status_;
}

}  // namespace troupe
