// An OpenSSL context that is loaded from PEM files. It is immutable, so any thread may use it.
#pragma once

#include <memory>
#include <string>

#include "core/auth/certificates.h"
#include "core/auth/tls_session.h"
#include "core/base/error.h"

struct ssl_ctx_st;

namespace troupe {

// Each path may be empty.
struct CertificateFiles {
  std::string certificate;
  std::string key;  // If it is empty, the key is in the certificate's file.
  std::string authority;
  bool operator==(const CertificateFiles&) const = default;
};

class TlsContext {
 public:
  // Fails with invalid_argument, and names the file.
  static Result<TlsContext> load(const CertificateFiles& files);
  static Result<TlsContext> with_certificate(const IssuedCertificate& issued);

  // These two are for connections within a cluster, and use TLS 1.3. Host names are not checked, because the
  // token identifies the peer. If there is an authority, accept() asks for an optional certificate, and
  // leaves the decision about an untrusted one to its caller.
  Result<std::unique_ptr<TlsSession>> accept(int socket) const;
  Result<std::unique_ptr<TlsSession>> connect(int socket, bool verifies_server) const;
  // For other servers: checks the host name, and trusts the system's authorities if no other was given.
  Result<std::unique_ptr<TlsSession>> connect_to_host(int socket, const std::string& host) const;

 private:
  static Result<TlsContext> create();

  std::shared_ptr<ssl_ctx_st> context_;
  bool has_authority_ = false;
};

}  // namespace troupe
