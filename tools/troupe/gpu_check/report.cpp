#include "tools/troupe/gpu_check/report.h"

#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/os/child_process.h"
#include "core/os/process_tree.h"
#include "core/text/strings.h"
#include "tools/troupe/command.h"

namespace troupe::gpu_check {
namespace {

constexpr std::chrono::minutes kCleanupTimeout{2};
constexpr std::chrono::milliseconds kPollInterval{200};

volatile std::sig_atomic_t is_interrupted = 0;

// Appends what arrives within the polling interval, and returns whether anything did.
bool read_more(int pipe, std::string& text) {
  pollfd readable{pipe, POLLIN, 0};
  if (::poll(&readable, 1, static_cast<int>(kPollInterval.count())) <= 0) return false;
  std::array<char, 4096> bytes{};
  ssize_t count = ::read(pipe, bytes.data(), bytes.size());
  if (count > 0) text.append(bytes.data(), static_cast<std::size_t>(count));
  return count > 0;
}

}  // namespace

Report::Report(const std::string& path) : file_(path) {
  if (!file_) throw tools::UsageError(fmt::format("--report must be a writable file, got \"{}\"", path));
  path_ = std::filesystem::absolute(path).lexically_normal();
  for (int number : {SIGINT, SIGTERM}) std::signal(number, [](int) { is_interrupted = 1; });
}

void Report::print(const std::string& line) {
  fmt::print("{}\n", line);
  std::fflush(stdout);
  if (!(file_ << line << '\n' << std::flush)) throw tools::Failed("cannot write the report to " + path_);
}

int Report::run(const std::vector<std::string>& command, std::chrono::minutes limit,
                const std::function<void(const std::string&)>& on_line) {
  Pipe pipe = checked(open_pipe());
  ChildProcess child = checked(ChildProcess::spawn({.executable = command.front(),
                                                    .arguments = command,
                                                    .environment = overlay_environment({}, {}),
                                                    .fds = {{pipe.writer.get(), 1}, {pipe.writer.get(), 2}},
                                                    .death_signal = SIGTERM}));
  pipe.writer.reset();
  auto deadline = std::chrono::steady_clock::now() + limit;
  std::string pending;
  while (is_interrupted == 0 && std::chrono::steady_clock::now() < deadline) {
    bool has_exited = child.poll().has_value();
    bool has_read = read_more(pipe.reader.get(), pending);
    for (std::size_t end = 0; (end = pending.find('\n')) != std::string::npos; pending.erase(0, end + 1))
      on_line(pending.substr(0, end));
    if (has_read) continue;
    if (auto status = child.wait_for(std::chrono::milliseconds(10)); status && has_exited) {
      if (!pending.empty()) on_line(pending);
      return shell_status(*status);
    }
  }
  child.signal(SIGTERM);
  child.wait_for(kCleanupTimeout);
  if (is_interrupted != 0) throw Interrupted();
  print(fmt::format("  timed out after {} minutes: {}", limit.count(), text::quoted_command(command)));
  return tools::kFailed;
}

int Report::run(const std::vector<std::string>& command, std::chrono::minutes limit) {
  return run(command, limit, [this](const std::string& line) { print(line); });
}

}  // namespace troupe::gpu_check
