#include "core/text/status_line.h"

#include <gtest/gtest.h>
#include <pty.h>
#include <termios.h>
#include <unistd.h>

#include <string>

namespace troupe::text {
namespace {

// Shows a status of two lines, replaces it, and prints a permanent line. Returns the bytes written.
std::string output_of_a_session(int read_end, int write_end) {
  std::FILE* stream = ::fdopen(write_end, "w");
  StatusLine status(stream);
  status.update("gr\u00fcn und blau\nb\n");
  status.update("c");
  status.print("done");
  std::string output;
  for (char byte = 0; !output.ends_with("done\n") && ::read(read_end, &byte, 1) == 1;) output += byte;
  std::fclose(stream);
  ::close(read_end);
  return output;
}

TEST(StatusLine, IsRedrawnAndCutOnATerminal) {
  int screen = -1;
  int terminal = -1;
  termios raw{};
  ::cfmakeraw(&raw);
  winsize size{24, 5, 0, 0};
  ASSERT_EQ(::openpty(&screen, &terminal, nullptr, &raw, &size), 0);
  EXPECT_EQ(output_of_a_session(screen, terminal), "gr\u00fcn\nb\x1b[1A\r\x1b[Jc\r\x1b[Jdone\n");
}

TEST(StatusLine, PrintsOnlyPermanentLinesToAPipe) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  EXPECT_EQ(output_of_a_session(ends[0], ends[1]), "done\n");
}

}  // namespace
}  // namespace troupe::text
