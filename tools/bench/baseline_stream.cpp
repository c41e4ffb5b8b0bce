#include "tools/bench/baseline_stream.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cstdlib>
#include <ctime>
#include <string>

#include "core/auth/tls_settings.h"

namespace troupe::bench {
namespace {

void use_temporary_certificate(SSL* ssl) {
  IssuedCertificate issued = *issue_certificate(*Token::random(), {}, std::time(nullptr));
  std::string both = issued.certificate + issued.key;
  BIO* pem = ::BIO_new_mem_buf(both.data(), static_cast<int>(both.size()));
  X509* certificate = ::PEM_read_bio_X509(pem, nullptr, nullptr, nullptr);
  EVP_PKEY* key = ::PEM_read_bio_PrivateKey(pem, nullptr, nullptr, nullptr);
  if (::SSL_use_cert_and_key(ssl, certificate, key, nullptr, 1) != 1) std::abort();
  ::EVP_PKEY_free(key);
  ::X509_free(certificate);
  ::BIO_free(pem);
}

}  // namespace

BaselineStream::BaselineStream(int socket, bool is_server) : socket_(socket) {
  if (!is_tls_required()) return;
  SSL_CTX* context = ::SSL_CTX_new(::TLS_method());
  ssl_ = ::SSL_new(context);
  ::SSL_CTX_free(context);
  ::SSL_set_ciphersuites(ssl_, "TLS_AES_128_GCM_SHA256");
  ::SSL_set_fd(ssl_, socket);
  if (is_server) use_temporary_certificate(ssl_);
  if ((is_server ? ::SSL_accept(ssl_) : ::SSL_connect(ssl_)) != 1) std::abort();
}

BaselineStream::~BaselineStream() { ::SSL_free(ssl_); }

ssize_t BaselineStream::send(const void* bytes, std::size_t size) {
  if (ssl_ == nullptr) return ::send(socket_, bytes, size, MSG_NOSIGNAL);
  return ::SSL_write(ssl_, bytes, static_cast<int>(size));
}

ssize_t BaselineStream::receive(void* to, std::size_t size) {
  if (ssl_ == nullptr) return ::recv(socket_, to, size, 0);
  return ::SSL_read(ssl_, to, static_cast<int>(size));
}

}  // namespace troupe::bench
