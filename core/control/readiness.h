// Promises for non-blocking descriptors that Asio watches. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <string>
#include <string_view>

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include "core/os/fd.h"

namespace troupe {

// It can also resolve early, so the caller tries its operation again. An earlier wait is canceled. It never
// resolves for a closed descriptor.
kj::Promise<void> when_ready(asio::posix::stream_descriptor& descriptor,
                             asio::posix::descriptor_base::wait_type type);

// A socket of a relayed connection. Unlike SocketStream, it buffers nothing, so closing it loses nothing that
// was written. One read and one write may be in flight, and the object must outlive them. Errors reject the
// promises.
class RelaySocket {
 public:
  RelaySocket(asio::io_context& io, UniqueFd socket);

  int descriptor() { return reader_.native_handle(); }
  kj::Promise<void> when_connected();               // Resolves when a connect() has succeeded or failed.
  kj::Promise<std::string> read();                  // Returns an empty string at the end.
  kj::Promise<void> write(std::string_view bytes);  // The bytes must outlive the promise.
  void shut_down_writing();
  // Closing the socket then resets the connection, so that the peer does not take it for complete.
  void reset_on_close();

 private:
  asio::posix::stream_descriptor reader_, writer_;
};

}  // namespace troupe
