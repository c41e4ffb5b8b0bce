#include "core/os/capture.h"

#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>

#include <cerrno>

#include "core/os/child_process.h"
#include "core/os/files.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kMaxOutput = std::size_t{256} << 20;

// Returns an anonymous file, which unlike a pipe never blocks the writer.
UniqueFd file_of(const std::string& text) {
  UniqueFd file(::memfd_create("input", MFD_CLOEXEC));
  if (!file || !write_fully(file.get(), text) || ::lseek(file.get(), 0, SEEK_SET) != 0) return {};
  return file;
}

// Reads until both pipes are closed. Returns false if the time or the output limit is exceeded.
bool read_both(int out, int err, std::string& output, std::string& errors, Clock::time_point end) {
  pollfd waits[2] = {{out, POLLIN, 0}, {err, POLLIN, 0}};
  std::string* texts[2] = {&output, &errors};
  while (waits[0].fd >= 0 || waits[1].fd >= 0) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now()).count();
    if (left <= 0 || output.size() + errors.size() > kMaxOutput) return false;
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

}  // namespace

Result<CapturedOutput> capture_command(const std::vector<std::string>& command, const CaptureOptions& how) {
  const std::string& name = command.front();
  auto program = find_program(name);
  if (!program) return program.error();
  UniqueFd in = file_of(how.input);
  if (!in) return system_error(errno, "cannot start " + name);
  auto out = open_pipe();
  auto err = open_pipe();
  if (!out || !err) return out ? err.error() : out.error();
  auto child = ChildProcess::spawn({.executable = *program,
                                    .arguments = command,
                                    .environment = how.environment,
                                    .directory = how.directory,
                                    .fds = {{in.get(), 0}, {out->writer.get(), 1}, {err->writer.get(), 2}}});
  if (!child) return child.error();
  out->writer.reset();
  err->writer.reset();
  CapturedOutput result;
  auto end = Clock::now() + how.limit;
  // A command can close its output and keep running.
  if (read_both(out->reader.get(), err->reader.get(), result.output, result.errors, end)) {
    if (std::optional<int> status = child->wait_for(end - Clock::now())) {
      result.wait_status = *status;
      return result;
    }
  }
  child->signal(SIGKILL);
  return Error(ErrorKind::unavailable,
               fmt::format("{} did not finish within {} s and was killed", name, how.limit.count()));
}

}  // namespace troupe
