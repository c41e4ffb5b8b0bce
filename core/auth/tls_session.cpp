#include "core/auth/tls_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace troupe {
namespace {

constexpr std::size_t kTlsRecordBytes = 16 << 10;
constexpr std::size_t kTlsBatchBytes = 128 << 10;  // The size of one system call.
// RFC 8446 limits AES-GCM to about 380 GB for each key.
constexpr std::uint64_t kMaxBytesPerKey = std::uint64_t{64} << 30;

long control_bio(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

}  // namespace

TlsSession::TlsSession(SSL* ssl, int socket)
    : ssl_(ssl), socket_(socket), input_(std::make_unique_for_overwrite<char[]>(kTlsBatchBytes)) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = ::BIO_meth_new(BIO_TYPE_SOURCE_SINK | ::BIO_get_new_index(), "troupe socket");
    ::BIO_meth_set_read(made, read_ciphertext);
    ::BIO_meth_set_write(made, write_ciphertext);
    ::BIO_meth_set_ctrl(made, control_bio);
    return made;
  }();
  BIO* bio = ::BIO_new(method);
  ::BIO_set_data(bio, this);
  ::BIO_set_init(bio, 1);
  ::SSL_set_bio(ssl_, bio, bio);
}

TlsSession::~TlsSession() { ::SSL_free(ssl_); }

// OpenSSL's own read-ahead moves all buffered bytes for each record, so the buffer is here.
int TlsSession::read_ciphertext(BIO* bio, char* to, int size) {
  auto& self = *static_cast<TlsSession*>(::BIO_get_data(bio));
  if (self.input_begin_ == self.input_end_) {
    // The callers see the end of the stream in `has_ended_`. Their framing detects a truncated message.
    BIO_set_retry_read(bio);
    if (self.skips_socket_) return -1;
    ssize_t count = 0;
    do {
      count = ::recv(self.socket_, self.input_.get(), kTlsBatchBytes, self.read_flags_);
    } while (count < 0 && errno == EINTR);
    if (count <= 0) {
      self.has_ended_ = count == 0 || errno != EAGAIN;
      if (self.has_ended_ && count < 0) self.error_ = errno;
      return -1;
    }
    self.input_begin_ = 0;
    self.input_end_ = static_cast<std::size_t>(count);
    self.was_short_read_ = self.input_end_ < kTlsBatchBytes;
  }
  BIO_clear_retry_flags(bio);
  std::size_t count = std::min(static_cast<std::size_t>(size), self.input_end_ - self.input_begin_);
  std::memcpy(to, self.input_.get() + self.input_begin_, count);
  self.input_begin_ += count;
  return static_cast<int>(count);
}

int TlsSession::write_ciphertext(BIO* bio, const char* from, int size) {
  std::vector<char>& output = static_cast<TlsSession*>(::BIO_get_data(bio))->output_;
  output.insert(output.end(), from, from + size);
  return size;
}

void TlsSession::note_failure() {
  const char* reason = ::ERR_reason_error_string(::ERR_peek_last_error());
  failure_ = reason != nullptr ? reason : "protocol error";
  ::ERR_clear_error();
  has_ended_ = true;
  error_ = EPROTO;
}

bool TlsSession::flush(int flags) {
  while (output_sent_ < output_.size()) {
    ssize_t count =
        ::send(socket_, output_.data() + output_sent_, output_.size() - output_sent_, flags | MSG_NOSIGNAL);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return false;
    output_sent_ += static_cast<std::size_t>(count);
  }
  output_.clear();
  output_sent_ = 0;
  return true;
}

Result<IoWait> TlsSession::handshake() {
  read_flags_ = MSG_DONTWAIT;
  ::ERR_clear_error();
  int result = ::SSL_do_handshake(ssl_);
  if (result != 1 && ::SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) {
    note_failure();
    (void)flush(MSG_DONTWAIT);  // The alert tells the peer why.
    std::string problem = certificate_problem();
    return Error(ErrorKind::unauthenticated, problem.empty()
                                                 ? "the TLS handshake failed: " + failure_
                                                 : "the peer's TLS certificate is not trusted: " + problem);
  }
  bool is_flushed = flush(MSG_DONTWAIT);
  if (has_ended_ || (!is_flushed && errno != EAGAIN))
    return Error(ErrorKind::unavailable, "the peer disconnected during the TLS handshake");
  if (!is_flushed) return IoWait::writable;
  return result == 1 ? IoWait::none : IoWait::readable;
}

Result<std::string> TlsSession::binding() const {
  constexpr std::string_view kLabel = "EXPORTER-Channel-Binding";
  std::string secret(32, '\0');
  if (::SSL_export_keying_material(ssl_, reinterpret_cast<unsigned char*>(secret.data()), secret.size(),
                                   kLabel.data(), kLabel.size(), nullptr, 0, 0) != 1)
    return Error(ErrorKind::unauthenticated, "the TLS session has no keying material");
  return secret;
}

bool TlsSession::has_peer_certificate() const { return ::SSL_get0_peer_certificate(ssl_) != nullptr; }

std::string TlsSession::certificate_problem() const {
  long result = ::SSL_get_verify_result(ssl_);
  bool is_trusted = result == X509_V_OK || ::SSL_get_verify_mode(ssl_) == SSL_VERIFY_NONE;
  return is_trusted ? "" : ::X509_verify_cert_error_string(result);
}

bool TlsSession::has_expired_certificate() const {
  return ::SSL_get_verify_result(ssl_) == X509_V_ERR_CERT_HAS_EXPIRED;
}

ssize_t TlsSession::receive(void* to, std::size_t size, int flags) {
  read_flags_ = flags;
  was_short_read_ = false;
  skips_socket_ = false;
  ::ERR_clear_error();
  std::size_t done = 0;
  while (done < size && !has_ended_) {
    std::size_t count = 0;
    if (::SSL_read_ex(ssl_, static_cast<char*>(to) + done, size - done, &count) != 1) {
      int why = ::SSL_get_error(ssl_, 0);
      if (why == SSL_ERROR_ZERO_RETURN)
        has_ended_ = true;
      else if (why != SSL_ERROR_WANT_READ)
        note_failure();
      break;
    }
    done += count;
    read_flags_ |= MSG_DONTWAIT;
    skips_socket_ = was_short_read_;
  }
  if (done > 0 || (has_ended_ && error_ == 0)) return static_cast<ssize_t>(done);
  errno = has_ended_ ? error_ : EAGAIN;
  return -1;
}

bool TlsSession::encrypt(const char* bytes, std::size_t size) {
  std::size_t written = 0;
  if (size == 0 || ::SSL_write_ex(ssl_, bytes, size, &written) == 1) return true;
  note_failure();
  return false;
}

// Small parts share a record.
bool TlsSession::encrypt(std::span<const iovec> parts) {
  if (bytes_with_key_ >= kMaxBytesPerKey && ::SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
    bytes_with_key_ = 0;
  std::array<char, kTlsRecordBytes> record;
  std::size_t gathered = 0;
  for (const iovec& part : parts) {
    const auto* bytes = static_cast<const char*>(part.iov_base);
    std::size_t size = std::min(part.iov_len, kTlsBatchBytes - encrypted_);
    encrypted_ += size;
    if (gathered + size <= record.size()) {
      std::copy_n(bytes, size, record.data() + gathered);
      gathered += size;
    } else if (!encrypt(record.data(), std::exchange(gathered, 0)) || !encrypt(bytes, size)) {
      return false;
    }
  }
  bytes_with_key_ += encrypted_;
  return encrypt(record.data(), gathered);
}

ssize_t TlsSession::send(std::span<const iovec> parts, int flags) {
  std::size_t offered = 0;
  for (const iovec& part : parts) offered += part.iov_len;
  if (!failure_.empty() || offered < encrypted_ || (encrypted_ == 0 && !encrypt(parts))) {
    errno = EPROTO;
    return -1;
  }
  return flush(flags) ? static_cast<ssize_t>(std::exchange(encrypted_, 0)) : -1;
}

}  // namespace troupe
