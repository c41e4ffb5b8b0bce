// TLS on a connected socket, with the calling conventions of recv() and sendmsg().
//
// The socket must stay open while the session is used. Only one thread at a time may use the session.
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/error.h"

struct ssl_st;
struct bio_st;

namespace troupe {

enum class IoWait : std::uint8_t { none, readable, writable };

class TlsSession {
 public:
  // Takes ownership of `ssl`, which must be in the connect or accept state. See tls_settings.h.
  TlsSession(ssl_st* ssl, int socket);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;

  // Never blocks, and returns IoWait::none when the handshake is complete. It fails with unavailable if the
  // connection ends, and otherwise with unauthenticated.
  Result<IoWait> handshake();
  // Returns a secret that both ends share only if there is no intermediary (RFC 9266).
  Result<std::string> binding() const;
  bool has_peer_certificate() const;
  // Returns why the peer's certificate is not trusted, or an empty string.
  std::string certificate_problem() const;
  bool has_expired_certificate() const;

  // `flags` is 0 or MSG_DONTWAIT. A short result means that no more bytes are available. Decrypted bytes may
  // be buffered here, so wait for the socket only after a short result or EAGAIN.
  ssize_t receive(void* to, std::size_t size, int flags);
  // Bytes count as sent when the socket has taken their ciphertext. After EAGAIN, the next call must begin
  // with the same bytes.
  ssize_t send(std::span<const iovec> parts, int flags);
  // Explains EPROTO, or is empty.
  const std::string& failure() const { return failure_; }

 private:
  static int read_ciphertext(bio_st* bio, char* to, int size);
  static int write_ciphertext(bio_st* bio, const char* from, int size);
  bool encrypt(std::span<const iovec> parts);
  bool encrypt(const char* bytes, std::size_t size);
  bool flush(int flags);  // Returns false with errno set.
  void note_failure();

  ssl_st* ssl_;
  int socket_;
  std::unique_ptr<char[]> input_;
  std::size_t input_begin_ = 0;
  std::size_t input_end_ = 0;
  int read_flags_ = 0;
  bool was_short_read_ = false;
  bool skips_socket_ = false;  // This call has a result and has emptied the socket.
  bool has_ended_ = false;
  int error_ = 0;
  std::string failure_;
  std::vector<char> output_;
  std::size_t output_sent_ = 0;
  std::size_t encrypted_ = 0;  // The plaintext bytes that `output_` holds.
  std::uint64_t bytes_with_key_ = 0;
};

}  // namespace troupe
