#include "core/text/status_line.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "core/text/width.h"

namespace troupe::text {
namespace {

std::size_t terminal_width(std::FILE* stream) {
  winsize size{};
  return ::ioctl(::fileno(stream), TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80;
}

void write_text(std::FILE* stream, std::string_view bytes) {
  std::fwrite(bytes.data(), 1, bytes.size(), stream);
}

}  // namespace

StatusLine::StatusLine(std::FILE* stream) : stream_(stream), is_terminal_(::isatty(::fileno(stream)) == 1) {}

// The cursor stays at the end of the status, so a one-line status never erases the program's own output.
void StatusLine::update(std::string_view status) {
  if (!is_terminal_) return;
  clear();
  std::size_t width = terminal_width(stream_);
  while (!status.empty()) {
    std::size_t end = std::min(status.find('\n'), status.size());
    if (lines_++ > 0) write_text(stream_, "\n");
    write_text(stream_, first_columns(status.substr(0, end), width - 1));  // A full line would wrap.
    status.remove_prefix(std::min(end + 1, status.size()));
  }
  std::fflush(stream_);
}

void StatusLine::print(std::string_view line) {
  clear();
  write_text(stream_, std::string(line) + "\n");
  std::fflush(stream_);
}

void StatusLine::clear() {
  if (lines_ == 0) return;
  if (lines_ > 1) std::fprintf(stream_, "\x1b[%zuA", lines_ - 1);
  write_text(stream_, "\r\x1b[J");
  std::fflush(stream_);
  lines_ = 0;
}

}  // namespace troupe::text
