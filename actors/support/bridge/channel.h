// The connection to a helper process, such as the user's Python: a private directory with a Unix socket named
// `socket`. Serving and data pipelines define their own messages on top of it.
//
// The caller owns the channel and the process. One thread at a time may use it. The constructor throws
// Failure.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "actors/support/directories/temporary.h"

namespace troupe::bridge {

class Channel {
 public:
  // A waiting method calls this function at every interval. It limits the wait by throwing.
  using OnIdle = std::function<void()>;
  static constexpr std::chrono::milliseconds kIdleInterval{50};

  Channel();
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  // Returns a path of the directory that is short enough for a socket address.
  const std::string& directory() const { return directory_; }
  void accept(const OnIdle& on_idle);
  // After accept(), this ensures that a killed process leaves no files.
  void remove_directory();

  // These return false or nothing if the peer has closed the connection, or if a line exceeds 16 MiB.
  bool send(std::string_view bytes, const OnIdle& on_idle);
  std::optional<std::string> receive_line(const OnIdle& on_idle);
  std::optional<std::string> receive(std::size_t size, const OnIdle& on_idle);
  void shut_down();

 private:
  void listen();
  void close_all();

  directories::TemporaryDirectory temporary_;
  std::string directory_ = temporary_.path();
  int listener_ = -1;
  int connection_ = -1;
  int open_directory_ = -1;  // Provides the short path.
  std::string received_;
};

}  // namespace troupe::bridge
