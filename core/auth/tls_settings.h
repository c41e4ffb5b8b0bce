// How this process encrypts its TCP connections within the cluster (docs/operations/security.md).
//
// Heads and nodes present a certificate of the cluster's authority. Other processes present a temporary one,
// and only their token identifies them. Files are read again when they change. Thread-safe.
#pragma once

#include <string>
#include <vector>

#include "core/auth/tls_context.h"
#include "core/auth/token.h"

namespace troupe {

inline constexpr const char* kTlsVariable = "TROUPE_TLS";
inline constexpr const char* kTlsAuthorityVariable = "TROUPE_TLS_CA";
inline constexpr const char* kTlsCertificateVariable = "TROUPE_TLS_CERT";
inline constexpr const char* kTlsKeyVariable = "TROUPE_TLS_KEY";

// Returns whether all TCP connections must use TLS. Initially, TROUPE_TLS=1 decides.
bool is_tls_required();
void require_tls(bool is_required = true);

// Uses the operator's files. Without a call, the only file is the authority in TROUPE_TLS_CA.
Result<void> use_certificate_files(const CertificateFiles& files);
// Uses the cluster's own authority. The files appear in `directory` on first use, and are renewed there.
void use_cluster_authority(const Token& cluster, const std::string& directory,
                           std::vector<std::string> hosts);

// Renews the certificate if that is due.
Result<CertificateFiles> current_certificate_files();
// Logs a warning if the certificate has expired or is not from the authority. Does nothing without both
// files.
void warn_about_certificate(const CertificateFiles& files);
// Returns the problem that the latest such check has found, or an empty string.
std::string latest_certificate_problem();
// If changed files cannot be loaded, this logs a warning and returns the previous context.
Result<TlsContext> current_tls_context();
// The same, but with a temporary certificate if this process has no other.
Result<TlsContext> current_server_tls_context();

}  // namespace troupe
