#include "tools/client/terminal.h"

#include <sys/ioctl.h>
#include <unistd.h>

namespace troupe::tools {
namespace {

volatile std::sig_atomic_t received_signal = 0;

void record_signal(int number) { received_signal = number; }

}  // namespace

TerminalSize terminal_size() {
  for (int fd : {STDIN_FILENO, STDOUT_FILENO}) {
    winsize size{};
    if (::ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_row > 0) return {size.ws_row, size.ws_col};
  }
  return {};
}

RawTerminal::RawTerminal() {
  termios settings{};
  if (::tcgetattr(STDIN_FILENO, &settings) != 0) return;
  saved_ = settings;
  ::cfmakeraw(&settings);
  ::tcsetattr(STDIN_FILENO, TCSADRAIN, &settings);
}

RawTerminal::~RawTerminal() {
  if (saved_) ::tcsetattr(STDIN_FILENO, TCSADRAIN, &*saved_);
}

Interruption::Interruption() {
  received_signal = 0;
  struct sigaction action{};
  action.sa_handler = record_signal;
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (std::size_t i = 0; i < kSignals.size(); ++i) {
    ::sigaction(kSignals[i], nullptr, &saved_[i]);
    if (saved_[i].sa_handler != SIG_IGN) ::sigaction(kSignals[i], &action, nullptr);
  }
}

Interruption::~Interruption() {
  for (std::size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], &saved_[i], nullptr);
}

std::optional<int> Interruption::status() const {
  constexpr int kSignalStatusBase = 128;
  if (received_signal == 0) return std::nullopt;
  return kSignalStatusBase + received_signal;
}

}  // namespace troupe::tools
