// Creates X.509 certificates with P-256 keys in PEM format, and checks certificates. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/auth/token.h"
#include "core/base/error.h"

namespace troupe {

inline constexpr std::int64_t kCertificateLifetimeSeconds = std::int64_t{30} * 24 * 3600;

struct IssuedCertificate {
  std::string certificate;
  std::string key;
  std::string authority;  // The certificate of the issuer.
};

// The key of the cluster's certificate authority is derived from the cluster token, so a standby head has the
// same authority without sharing a file. `hosts` are names or IP addresses, and `now` is in Unix seconds.
Result<IssuedCertificate> issue_certificate(const Token& cluster, const std::vector<std::string>& hosts,
                                            std::int64_t now);

// Returns why the chain in the PEM file `certificate` is not a current chain of an authority in the PEM file
// `authority`, or an empty string.
std::string find_certificate_problem(const std::string& certificate, const std::string& authority);

}  // namespace troupe
