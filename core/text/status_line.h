// Shows progress in one or more lines that are redrawn in place on a terminal.
//
// The caller owns the stream, which must outlive this object. One thread at a time may use it. Write errors
// are ignored.
#pragma once

#include <cstddef>
#include <cstdio>
#include <string_view>

namespace troupe::text {

class StatusLine {
 public:
  explicit StatusLine(std::FILE* stream = stderr);

  bool is_terminal() const { return is_terminal_; }
  // Replaces the previous status. Lines are cut to the terminal's width. Does nothing without a terminal.
  void update(std::string_view status);
  // Erases the status and prints a permanent line, with or without a terminal.
  void print(std::string_view line);
  // Erases the status.
  void clear();

 private:
  std::FILE* stream_;
  bool is_terminal_;
  std::size_t lines_ = 0;  // The number of status lines on the screen.
};

}  // namespace troupe::text
