// The local terminal and the signals of a command that is attached to a remote process.
//
// Owner: the command, which has at most one object of each class. Thread: main. The functions do not fail.
#pragma once

#include <termios.h>

#include <array>
#include <csignal>
#include <cstdint>
#include <optional>

namespace troupe::tools {

struct TerminalSize {
  std::uint16_t rows = 24;
  std::uint16_t columns = 80;
  bool operator==(const TerminalSize&) const = default;
};

// Returns the default size if there is no terminal.
TerminalSize terminal_size();

// For its lifetime, passes all keys through unchanged, if standard input is a terminal.
class RawTerminal {
 public:
  RawTerminal();
  ~RawTerminal();
  RawTerminal(const RawTerminal&) = delete;
  RawTerminal& operator=(const RawTerminal&) = delete;

 private:
  std::optional<termios> saved_;
};

// For its lifetime, records SIGINT, SIGTERM and SIGHUP, so that the command can clean up. The same signal
// again terminates the process.
class Interruption {
 public:
  Interruption();
  ~Interruption();
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

  // Returns the exit status that a shell would report for the signal, if one has arrived.
  std::optional<int> status() const;

 private:
  static constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGHUP};
  std::array<struct sigaction, kSignals.size()> saved_{};
};

}  // namespace troupe::tools
