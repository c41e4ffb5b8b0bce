// A stream of bytes to and from the process of a replica.
//
// Owner: a Link, or the Replica actor that relays it. Thread: any. The destructor closes it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace troupe::serve {

class Pipe {
 public:
  // Both run on the engine loop, and possibly after the pipe has been destroyed.
  struct Receiver {
    std::function<void(std::string_view bytes)> on_bytes;
    std::function<void(bool is_actor_lost)> on_end;
  };

  Pipe() = default;
  virtual ~Pipe() = default;
  Pipe(const Pipe&) = delete;
  Pipe& operator=(const Pipe&) = delete;

  virtual void write(std::string bytes) = 0;  // It never waits.
};

using OpenPipe = std::function<std::unique_ptr<Pipe>(Pipe::Receiver)>;

// Connects to a Unix socket. A failure is reported as the end of the stream.
std::unique_ptr<Pipe> open_local_pipe(const std::string& socket, Pipe::Receiver receiver);

}  // namespace troupe::serve
