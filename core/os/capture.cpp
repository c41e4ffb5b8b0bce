#include "core/os/capture.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include <cerrno>
#include <thread>

#include "core/os/fd.h"
#include "core/os/process.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kMostOutput = std::size_t{256} << 20;

// Returns an anonymous file, which unlike a pipe never blocks the writer.
UniqueFd file_of(const std::string& text) {
  UniqueFd file(::memfd_create("input", MFD_CLOEXEC));
  std::size_t done = 0;
  while (file && done < text.size()) {
    ssize_t n = ::pwrite(file.get(), text.data() + done, text.size() - done, static_cast<off_t>(done));
    if (n <= 0) return {};
    done += static_cast<std::size_t>(n);
  }
  return file;
}

// Reads until both pipes are closed. Returns false if the time or the output limit is exceeded.
bool read_both(int out, int err, std::string& output, std::string& errors, Clock::time_point end) {
  pollfd waits[2] = {{out, POLLIN, 0}, {err, POLLIN, 0}};
  std::string* texts[2] = {&output, &errors};
  while (waits[0].fd >= 0 || waits[1].fd >= 0) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now()).count();
    if (left <= 0 || output.size() + errors.size() > kMostOutput) return false;
    if (::poll(waits, 2, static_cast<int>(left)) < 0 && errno != EINTR) return false;
    for (int i = 0; i < 2; ++i) {
      if (waits[i].fd < 0 || waits[i].revents == 0) continue;
      char bytes[1 << 16];
      ssize_t n = ::read(waits[i].fd, bytes, sizeof bytes);
      if (n > 0)
        texts[i]->append(bytes, static_cast<std::size_t>(n));
      else if (n == 0 || errno != EINTR)
        waits[i].fd = -1;
    }
  }
  return true;
}

// A command can close its output and keep running. Returns false if it is still running at `end`.
bool reap_before(pid_t pid, int& status, Clock::time_point end) {
  while (::waitpid(pid, &status, WNOHANG) == 0) {
    if (Clock::now() >= end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

}  // namespace

Result<CapturedOutput> capture_command(const std::vector<std::string>& command, const CaptureOptions& how) {
  const std::string& name = command.front();
  auto program = find_program(name);
  if (!program) return program.error();
  UniqueFd in = file_of(how.input);
  int out[2], err[2];
  if (!in || ::pipe2(out, O_CLOEXEC) != 0) return system_error(errno, "cannot start " + name);
  UniqueFd out_read(out[0]), out_write(out[1]);
  if (::pipe2(err, O_CLOEXEC) != 0) return system_error(errno, "cannot start " + name);
  UniqueFd err_read(err[0]), err_write(err[1]);
  SpawnOptions options;
  options.executable = *program;
  options.arguments = command;
  options.environment = how.environment;
  options.fds = {{in.get(), 0}, {out_write.get(), 1}, {err_write.get(), 2}};
  auto pid = spawn_process(options);
  if (!pid) return pid.error();
  out_write.reset();
  err_write.reset();
  CapturedOutput result;
  auto end = Clock::now() + how.limit;
  if (read_both(out_read.get(), err_read.get(), result.output, result.errors, end) &&
      reap_before(*pid, result.wait_status, end))
    return result;
  ::kill(-*pid, SIGKILL);
  ::waitpid(*pid, nullptr, 0);
  return Error(ErrorKind::unavailable,
               fmt::format("{} did not finish within {} s and was killed", name, how.limit.count()));
}

}  // namespace troupe
