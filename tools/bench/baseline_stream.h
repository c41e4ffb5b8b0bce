// One end of the stream that object transfers are compared with: plain TCP, or with TROUPE_TLS=1, OpenSSL's
// own socket I/O with the cipher that Troupe uses. It borrows the socket. Thread: one. Setup errors abort.
#pragma once

#include <sys/types.h>

#include <cstddef>

struct ssl_st;

namespace troupe::bench {

class BaselineStream {
 public:
  BaselineStream(int socket, bool is_server);
  ~BaselineStream();
  BaselineStream(const BaselineStream&) = delete;

  // Both block, and return the number of bytes, or at most 0 if the connection has ended.
  ssize_t send(const void* bytes, std::size_t size);
  ssize_t receive(void* to, std::size_t size);

 private:
  int socket_;
  ssl_st* ssl_ = nullptr;
};

}  // namespace troupe::bench
