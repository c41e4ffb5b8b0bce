// Encrypts a connection for hiredis, whose version in Debian 12 has no TLS. hiredis reads and writes
// plaintext on a socket pair, and the tunnel moves it to and from the server.
//
// Owner: RedisConnection. Thread: that of the io_context. `on_end` is called at most once, and not after the
// tunnel was destroyed.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include <asio/io_context.hpp>

#include "core/auth/tls_context.h"

namespace troupe::gcs {

class TlsTunnel {
 public:
  using End = std::function<void(const std::string& why)>;

  // Takes over the connection of the non-blocking `socket`, which may still be connecting, and makes that
  // descriptor the plaintext end. The server's certificate must be for `host`.
  static Result<std::unique_ptr<TlsTunnel>> start(asio::io_context& io, int socket,
                                                  const CertificateFiles& files, const std::string& host,
                                                  End on_end);
  ~TlsTunnel();
  TlsTunnel(const TlsTunnel&) = delete;

 private:
  class Pump;
  explicit TlsTunnel(std::shared_ptr<Pump> pump) : pump_(std::move(pump)) {}

  std::shared_ptr<Pump> pump_;
};

}  // namespace troupe::gcs
