#include "core/http/tls.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include <algorithm>

namespace troupe {
namespace {

std::string last_reason() {
  unsigned long code = ::ERR_peek_last_error();
  const char* reason = ::ERR_reason_error_string(code);
  ::ERR_clear_error();
  return reason != nullptr ? reason : "it cannot be read";
}

// Selects HTTP/1.1, also for clients that offer HTTP/2.
int choose_protocol(SSL*, const unsigned char** out, unsigned char* size, const unsigned char* offered,
                    unsigned offered_size, void*) {
  static constexpr unsigned char kOurs[] = "\x08http/1.1";
  unsigned char* chosen = nullptr;
  int found = ::SSL_select_next_proto(&chosen, size, kOurs, sizeof kOurs - 1, offered, offered_size);
  *out = chosen;
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

}  // namespace

struct TlsIdentity::Context {
  SSL_CTX* all = ::SSL_CTX_new(::TLS_server_method());
  ~Context() { ::SSL_CTX_free(all); }
};

TlsIdentity::TlsIdentity(TlsFiles files) : files_(std::move(files)), context_(std::make_unique<Context>()) {
  if (files_.key.empty()) files_.key = files_.certificate;
}
TlsIdentity::~TlsIdentity() = default;

std::time_t TlsIdentity::written() const {
  struct stat certificate{}, key{};
  bool are_there =
      ::stat(files_.certificate.c_str(), &certificate) == 0 && ::stat(files_.key.c_str(), &key) == 0;
  auto nanoseconds = [](const timespec& time) { return time.tv_sec * 1'000'000'000 + time.tv_nsec; };
  return are_there ? std::max(nanoseconds(certificate.st_mtim), nanoseconds(key.st_mtim)) : 0;
}

bool TlsIdentity::is_outdated() const {
  std::time_t now = written();
  return now != 0 && now != written_;
}

Result<void> TlsIdentity::read() {
  auto fail = [](const std::string& file, const char* what) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("{} does not contain a {} in PEM format: {}", file, what, last_reason()));
  };
  SSL_CTX* all = context_->all;
  ::ERR_clear_error();
  written_ = written();
  ::SSL_CTX_set_min_proto_version(all, TLS1_2_VERSION);
  ::SSL_CTX_set_options(all, SSL_OP_NO_RENEGOTIATION);
  ::SSL_CTX_set_mode(all, SSL_MODE_RELEASE_BUFFERS);
  ::SSL_CTX_set_alpn_select_cb(all, choose_protocol, nullptr);
  if (::SSL_CTX_use_certificate_chain_file(all, files_.certificate.c_str()) != 1)
    return fail(files_.certificate, "certificate");
  if (::SSL_CTX_use_PrivateKey_file(all, files_.key.c_str(), SSL_FILETYPE_PEM) != 1)
    return fail(files_.key, "private key that matches the certificate");
  return {};
}

Result<std::shared_ptr<const TlsIdentity>> TlsIdentity::load(const TlsFiles& files) {
  std::shared_ptr<TlsIdentity> out(new TlsIdentity(files));
  if (auto done = out->read(); !done) return done.error();
  return std::shared_ptr<const TlsIdentity>(std::move(out));
}

struct Tls::Parts {
  SSL* ssl = nullptr;
  BIO *in = ::BIO_new(::BIO_s_mem()), *out = ::BIO_new(::BIO_s_mem());
  ~Parts() { ::SSL_free(ssl); }  // Also frees both BIOs.
};

Tls::Tls(const TlsIdentity& identity) : parts_(std::make_unique<Parts>()) {
  parts_->ssl = ::SSL_new(identity.context_->all);
  ::SSL_set_bio(parts_->ssl, parts_->in, parts_->out);
  ::SSL_set_accept_state(parts_->ssl);
}
Tls::~Tls() = default;

Tls::State Tls::open(std::string_view wire, std::string& plain) {
  ::ERR_clear_error();
  ::BIO_write(parts_->in, wire.data(), static_cast<int>(wire.size()));
  char piece[std::size_t{16} << 10];
  for (;;) {
    int size = ::SSL_read(parts_->ssl, piece, sizeof piece);
    if (size > 0) {
      plain.append(piece, static_cast<std::size_t>(size));
      continue;
    }
    int why = ::SSL_get_error(parts_->ssl, size);
    if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE) return State::open;
    return why == SSL_ERROR_ZERO_RETURN ? State::ended : State::failed;
  }
}

void Tls::seal(std::string_view plain, std::string& wire) {
  ::ERR_clear_error();
  constexpr std::size_t kMax = std::size_t{1} << 30;
  while (!plain.empty()) {
    int size = ::SSL_write(parts_->ssl, plain.data(), static_cast<int>(std::min(plain.size(), kMax)));
    if (size <= 0) break;  // The session has failed, which the next read reports.
    plain.remove_prefix(static_cast<std::size_t>(size));
  }
  take(wire);
}

std::string Tls::end() {
  std::string wire;
  ::ERR_clear_error();
  if (::SSL_is_init_finished(parts_->ssl) != 0) ::SSL_shutdown(parts_->ssl);
  take(wire);
  return wire;
}

void Tls::take(std::string& wire) {
  char* bytes = nullptr;
  long size = ::BIO_get_mem_data(parts_->out, &bytes);
  if (size <= 0) return;
  wire.append(bytes, static_cast<std::size_t>(size));
  (void)BIO_reset(parts_->out);
}

}  // namespace troupe
