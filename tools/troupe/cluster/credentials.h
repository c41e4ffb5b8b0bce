// The token and the certificates of `troupe head` and `troupe node`. Thread: main. Errors are thrown as
// Failed or UsageError.
#pragma once

#include <string>
#include <vector>

#include "core/auth/tls_context.h"
#include "core/auth/token.h"
#include "core/control/loop.h"
#include "core/http/server.h"
#include "tools/troupe/cli/app.h"

namespace troupe::tools {

// `role` is "head" or "node".
void require_cluster_token(const Token& token, const char* role);

void add_certificate_options(App& app, CertificateFiles& files);
// Fills in the environment variables. Returns whether the operator has supplied a certificate.
bool complete_certificate_options(CertificateFiles& files);
// Without the operator's files, the process gets a certificate for `hosts` from the cluster's own authority.
void use_certificates(const CertificateFiles& files, const Token& token, const std::string& state,
                      std::vector<std::string> hosts);
// Renews the certificate on time even if no peer connects.
kj::Promise<void> keep_certificate_fresh(kj::Timer& timer);

// Turns on HTTPS if this process requires TLS. Returns "https" or "http".
const char* secure_if_required(HttpOptions& options);

std::string own_host_name();

}  // namespace troupe::tools
