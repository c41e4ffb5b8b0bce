// AWS credentials, and the documents in which credential sources return them. All functions are pure. Errors
// have the kind unauthenticated, start with `origin`, and never contain a key or a token.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/base/error.h"

namespace troupe::s3 {

struct Credentials {
  std::string key;
  std::string secret;
  std::string token;                       // Empty for long-term keys.
  std::optional<std::int64_t> expiration;  // Unix seconds.
  bool operator==(const Credentials&) const = default;
};

// Parses the JSON output of a credential process.
Result<Credentials> parse_process_credentials(const std::string& json, const std::string& origin);
// Parses the JSON response of a container endpoint or the instance metadata service.
Result<Credentials> parse_role_credentials(const std::string& json, const std::string& origin);
// Parses the XML response of AssumeRoleWithWebIdentity.
Result<Credentials> parse_sts_credentials(const std::string& xml, const std::string& origin);

}  // namespace troupe::s3
