#include "runtime/process/output.h"

#include <fmt/core.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <mutex>

namespace troupe {
namespace {

std::mutex printing;
std::uint64_t finished_prints = 0;

int columns_of(int fd) {
  if (::isatty(fd) == 0) return 0;
  winsize size{};
  return ::ioctl(fd, TIOCGWINSZ, &size) == 0 ? std::max<int>(size.ws_col, 1) : 1;
}

// At least as many columns as it takes; more with escape sequences.
std::ptrdiff_t width(std::string_view text) {
  return std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xc0) != 0x80; });
}

std::string_view without_return(std::string_view line) {
  return line.substr(!line.empty() && line.front() == '\r');
}

}  // namespace

void Screen::put(std::string& out, const std::string& prefix, Source source, std::string_view line,
                 int columns) {
  bool again = columns > 0 && !shown_.empty() && source == source_;
  bool grown = again && line.substr(0, shown_.size()) == shown_;
  if (grown && width(prefix) + width(line) >= columns) {  // it may have gone on to the next row
    out += line.substr(shown_.size());
    return;
  }
  // Written again, since the program itself may have printed something behind it.
  if (grown || (again && line.front() == '\r'))
    out += '\r';
  else if (columns > 0 && !shown_.empty())
    out += '\n';
  out += prefix;
  out += without_return(line);
}

std::string Screen::show(const WorkerOutput& output, int columns) {
  std::string out, prefix = "(" + output.node + "/" + std::to_string(output.process) + ") ";
  Source source{output.process, output.is_error};
  auto put_line = [&](std::string_view line) {
    put(out, prefix, source, line, columns);
    out += '\n';
    if (columns > 0) shown_.clear();
  };
  for (const std::string& line : output.lines) put_line(line);
  if (output.dropped > 0) put_line(fmt::format("… {} lines omitted; see `troupe logs`", output.dropped));
  if (columns > 0 && !output.unfinished.empty()) {
    put(out, prefix, source, output.unfinished, columns);
    source_ = source;
    shown_ = output.unfinished;
  }
  return out;
}

void print_output(Screen& screen, const WorkerOutput& output) {
  if (output.dropped > 0 && !output.is_error) {
    WorkerOutput rest = output, notice{output.node, output.process, true, {}, "", output.dropped};
    rest.dropped = 0;
    print_output(screen, rest);
    return print_output(screen, notice);
  }
  std::FILE* to = output.is_error ? stderr : stdout;
  std::string text = screen.show(output, columns_of(::fileno(to)));
  std::lock_guard lock(printing);
  std::fwrite(text.data(), 1, text.size(), to);
  std::fflush(to);
  ++finished_prints;
}

std::uint64_t outputs_printed() {
  std::lock_guard lock(printing);
  return finished_prints;
}

}  // namespace troupe
