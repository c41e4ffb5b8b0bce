#include "core/auth/tls_context.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <cerrno>

namespace troupe {
namespace {

Error tls_unavailable() { return {ErrorKind::resource_exhausted, "OpenSSL cannot set up a TLS connection"}; }

Error unusable_pem_file(const std::string& path, const char* content) {
  ::ERR_clear_error();
  if (::access(path.c_str(), R_OK) != 0)
    return {ErrorKind::invalid_argument, system_error(errno, "cannot read the TLS file " + path).message};
  return {ErrorKind::invalid_argument, fmt::format("{} does not contain {} in PEM format", path, content)};
}

// A node uses one certificate in both directions, and operators often have certificates for servers only.
void configure_for_cluster(SSL* ssl) {
  SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
  ::SSL_set_purpose(ssl, X509_PURPOSE_ANY);
}

}  // namespace

Result<TlsContext> TlsContext::create() {
  TlsContext made;
  made.context_.reset(::SSL_CTX_new(::TLS_method()), ::SSL_CTX_free);
  SSL_CTX* context = made.context_.get();
  if (context == nullptr) return tls_unavailable();
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  ::SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  ::SSL_CTX_set_num_tickets(context, 0);
  ::SSL_CTX_set_ciphersuites(context,
                             "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
  // OpenSSL would otherwise ask for the passphrase of an encrypted key on the terminal.
  ::SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  ::X509_VERIFY_PARAM_set_flags(::SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  return made;
}

Result<TlsContext> TlsContext::load(const CertificateFiles& files) {
  auto made = create();
  if (!made) return made;
  SSL_CTX* context = made->context_.get();
  made->has_authority_ = !files.authority.empty();
  if (made->has_authority_ && ::SSL_CTX_load_verify_file(context, files.authority.c_str()) != 1)
    return unusable_pem_file(files.authority, "the certificate of an authority");
  if (files.certificate.empty()) return made;
  if (::SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1)
    return unusable_pem_file(files.certificate, "a certificate");
  const std::string& key = files.key.empty() ? files.certificate : files.key;
  if (::SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      ::SSL_CTX_check_private_key(context) != 1)
    return unusable_pem_file(key, "an unencrypted private key that matches the certificate");
  return made;
}

Result<TlsContext> TlsContext::with_certificate(const IssuedCertificate& issued) {
  auto made = create();
  if (!made) return made;
  std::string text = issued.certificate + issued.key;
  BIO* pem = ::BIO_new_mem_buf(text.data(), static_cast<int>(text.size()));
  X509* certificate = ::PEM_read_bio_X509(pem, nullptr, nullptr, nullptr);
  EVP_PKEY* key = ::PEM_read_bio_PrivateKey(pem, nullptr, nullptr, nullptr);
  bool is_used = ::SSL_CTX_use_certificate(made->context_.get(), certificate) == 1 &&
                 ::SSL_CTX_use_PrivateKey(made->context_.get(), key) == 1;
  ::EVP_PKEY_free(key);
  ::X509_free(certificate);
  ::BIO_free(pem);
  return is_used ? made : tls_unavailable();
}

Result<std::unique_ptr<TlsSession>> TlsContext::accept(int socket) const {
  SSL* ssl = ::SSL_new(context_.get());
  if (ssl == nullptr) return tls_unavailable();
  configure_for_cluster(ssl);
  if (has_authority_) ::SSL_set_verify(ssl, SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 1; });
  ::SSL_set_accept_state(ssl);
  return std::make_unique<TlsSession>(ssl, socket);
}

Result<std::unique_ptr<TlsSession>> TlsContext::connect(int socket, bool verifies_server) const {
  SSL* ssl = ::SSL_new(context_.get());
  if (ssl == nullptr) return tls_unavailable();
  configure_for_cluster(ssl);
  if (has_authority_ && verifies_server) ::SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  ::SSL_set_connect_state(ssl);
  return std::make_unique<TlsSession>(ssl, socket);
}

Result<std::unique_ptr<TlsSession>> TlsContext::connect_to_host(int socket, const std::string& host) const {
  SSL* ssl = ::SSL_new(context_.get());
  if (ssl == nullptr) return tls_unavailable();
  auto session = std::make_unique<TlsSession>(ssl, socket);
  if (!has_authority_) {
    X509_STORE* system = ::X509_STORE_new();
    ::X509_STORE_set_default_paths(system);
    SSL_set0_verify_cert_store(ssl, system);
  }
  bool is_address = ::X509_VERIFY_PARAM_set1_ip_asc(::SSL_get0_param(ssl), host.c_str()) == 1;
  if (!is_address &&
      (::SSL_set1_host(ssl, host.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, host.c_str()) != 1))
    return tls_unavailable();
  ::SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  ::SSL_set_connect_state(ssl);
  return session;
}

}  // namespace troupe
