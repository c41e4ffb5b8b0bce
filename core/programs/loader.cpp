#include "core/programs/loader.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>

#include "core/os/fd.h"
#include "core/os/process.h"
#include "core/programs/elf_file.h"

namespace troupe {
namespace {

constexpr int kLoaderTimeoutMs = 60'000;

std::string file_name(std::string_view path) { return std::string(path.substr(path.rfind('/') + 1)); }

std::string_view before(std::string_view text, std::string_view end) {
  return text.substr(0, text.find(end));
}

void parse_line(std::string_view line, LoaderReport& report) {
  constexpr std::string_view kArrow = " => ";
  constexpr std::string_view kOldVersion = ": version `";
  if (line.starts_with('\t')) {
    std::string_view entry = before(line.substr(1), " (0x");
    std::string_view name = before(entry, kArrow);
    std::string_view path = entry.substr(name.size() == entry.size() ? 0 : name.size() + kArrow.size());
    if (path == "not found")
      report.problems.emplace(file_name(name), fmt::format("{} was not found", name));
    else
      report.found[file_name(name)] = path;
  } else if (std::size_t at = line.find(kOldVersion); at != line.npos) {
    // The line reads "PROGRAM: LIBRARY: version `V' not found (required by FILE)".
    std::string library = file_name(line.substr(0, at));
    std::string_view version = before(line.substr(at + kOldVersion.size()), "'");
    report.problems.emplace(library, fmt::format("its {} is too old: it lacks version {}", library, version));
  } else if (std::size_t from = line.find("error while loading"); from != line.npos) {
    report.problems.emplace("", line.substr(from));
  }
}

// Returns false if the writer is silent for too long.
bool read_to_end(int fd, std::string& output) {
  std::array<char, 4096> buffer{};
  for (pollfd readable{fd, POLLIN, 0};;) {
    int ready = ::poll(&readable, 1, kLoaderTimeoutMs);
    if (ready == 0) return false;
    if (ready < 0) continue;
    ssize_t count = ::read(fd, buffer.data(), buffer.size());
    if (count <= 0) return true;
    output.append(buffer.data(), static_cast<std::size_t>(count));
  }
}

}  // namespace

LoaderReport parse_loader_report(std::string_view output) {
  LoaderReport report;
  while (!output.empty()) {
    std::string_view line = before(output, "\n");
    parse_line(line, report);
    output.remove_prefix(std::min(output.size(), line.size() + 1));
  }
  return report;
}

Result<LoaderReport> ask_loader(const std::string& executable, std::vector<std::string> environment,
                                const std::string& directory) {
  auto file = read_elf_file(executable);
  if (!file) return file.error();
  if (file->interpreter.empty()) return LoaderReport();
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return system_error(errno, "cannot create a pipe");
  UniqueFd reads(ends[0]);
  UniqueFd writes(ends[1]);
  environment.emplace_back("LD_TRACE_LOADED_OBJECTS=1");
  std::error_code ignored;  // $ORIGIN is the directory of the real file, not that of a symbolic link.
  auto pid = spawn_process({.executable = file->interpreter,
                            .arguments = {file->interpreter, std::filesystem::canonical(executable, ignored)},
                            .environment = std::move(environment),
                            .directory = directory,
                            .fds = {{writes.get(), STDOUT_FILENO}, {writes.get(), STDERR_FILENO}}});
  if (!pid) return pid.error();
  writes.reset();
  std::string output;
  bool is_complete = read_to_end(reads.get(), output);
  if (!is_complete) ::kill(*pid, SIGKILL);
  ::waitpid(*pid, nullptr, is_complete ? 0 : WNOHANG);
  if (is_complete) return parse_loader_report(output);
  return Error(ErrorKind::deadline_exceeded,
               fmt::format("the dynamic loader did not list the libraries of {} in {} s", executable,
                           kLoaderTimeoutMs / 1000));
}

}  // namespace troupe
