// Chooses where credentials come from, in botocore's order of providers. Pure.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "core/base/error.h"
#include "core/s3/credentials.h"
#include "core/s3/profile.h"

namespace troupe::s3 {

struct CredentialProcess {
  std::vector<std::string> command;  // Never empty.
  bool operator==(const CredentialProcess&) const = default;
};

struct WebIdentity {
  std::string sts_endpoint;
  std::string token_file;
  std::string role_arn;
  std::string session_name;  // Empty for a generated name.
  bool operator==(const WebIdentity&) const = default;
};

struct ContainerRole {
  std::string url;
  std::string token;
  std::string token_file;  // Takes precedence over `token`.
  bool operator==(const ContainerRole&) const = default;
};

struct InstanceRole {
  std::string endpoint;
  bool operator==(const InstanceRole&) const = default;
};

struct CredentialSource {
  std::string origin;  // Names the source in messages. Unlike `provider`, it holds no secrets.
  std::variant<Credentials, CredentialProcess, WebIdentity, ContainerRole, InstanceRole> provider;
  bool operator==(const CredentialSource&) const = default;
};

// Returns the first source that is configured. Fails with invalid_argument if there is none, or if the first
// is incomplete or unsupported, because a later source could be a different identity.
Result<CredentialSource> choose_credential_source(const Variables& variable, const Profile& profile);

}  // namespace troupe::s3
