#include "core/s3/credential_source.h"

#include <fmt/core.h>

#include "core/http/message.h"
#include "core/s3/endpoint.h"
#include "core/s3/values.h"

namespace troupe::s3 {
namespace {

Error misconfigured(const std::string& message) { return {ErrorKind::invalid_argument, message}; }

Result<CredentialSource> static_keys(const Credentials& keys, const std::string& origin,
                                     const char* secret_name) {
  if (keys.secret.empty())
    return misconfigured(fmt::format("{} is set, so {} must be set too", origin, secret_name));
  if (has_control_characters(keys.key + keys.secret + keys.token))
    return misconfigured(origin +
                         ", its secret and its session token must not contain line breaks or other "
                         "control characters");
  return CredentialSource{origin, keys};
}

Result<CredentialSource> environment_keys(const Variables& variable) {
  Setting token = find_setting(variable, {"AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN"}, {}, "");
  Credentials keys{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"), token.value,
                   std::nullopt};
  return static_keys(keys, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY");
}

bool has_access_key(const Section& section) {
  auto key = section.find("aws_access_key_id");
  return key != section.end() && !key->second.empty();
}

// All parts come from one file, so that a key is never combined with the token of another key.
Result<CredentialSource> profile_keys(Section section, const Profile& profile) {
  Credentials keys{section["aws_access_key_id"], section["aws_secret_access_key"],
                   section["aws_session_token"], std::nullopt};
  if (keys.token.empty()) keys.token = section["aws_security_token"];
  return static_keys(keys, fmt::format("aws_access_key_id in profile \"{}\"", profile.name),
                     "aws_secret_access_key");
}

Error unsupported_profile(const Profile& profile, const std::string& feature) {
  return misconfigured(fmt::format(
      "profile \"{0}\" uses {1}, which Troupe does not support directly. Add a second profile with "
      "`credential_process = aws configure export-credentials --format process --profile {0}`, and select it "
      "with AWS_PROFILE",
      profile.name, feature));
}

Result<CredentialSource> web_identity(const Setting& file, const Variables& variable,
                                      const Profile& profile) {
  Setting role = find_setting(variable, {"AWS_ROLE_ARN"}, profile, "role_arn");
  if (role.value.empty())
    return misconfigured(
        fmt::format("{} is set, so AWS_ROLE_ARN or {} must be set too", file.origin, role.origin));
  auto region = find_region(variable, profile);
  if (!region) return region.error();
  auto endpoint = find_endpoint(Service::sts, variable, profile);
  if (!endpoint) return endpoint.error();
  if (endpoint->empty()) *endpoint = aws_endpoint(Service::sts, *region);
  Setting session = find_setting(variable, {"AWS_ROLE_SESSION_NAME"}, profile, "role_session_name");
  return CredentialSource{fmt::format("STS at {} for the role {}", *endpoint, role.value),
                          WebIdentity{*endpoint, file.value, role.value, session.value}};
}

Result<CredentialSource> credential_process(const Setting& command) {
  auto words = split_command(command.value);
  if (!words || words->empty())
    return misconfigured(command.origin + " must be a command in which every quote and escape is complete");
  return CredentialSource{command.origin, CredentialProcess{*words}};
}

// The authorization token and the credentials may be sent unencrypted only within this machine.
bool is_container_host(const std::string& host) {
  return host == "localhost" || host == "[::1]" || (host.starts_with("127.") && is_ip_address(host)) ||
         host == "169.254.170.2" || host == "169.254.170.23" || host == "[fd00:ec2::23]";
}

Result<CredentialSource> container_role(Setting url, const Variables& variable) {
  if (url.origin == "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
    if (!url.value.starts_with('/')) return invalid_setting(url, "a path that starts with /");
    url.value.insert(0, "http://169.254.170.2");
  }
  if (auto checked = check_url(url); !checked) return checked.error();
  std::string origin = url_origin(url.value);  // The path can be enough to obtain the credentials.
  if (origin.starts_with("http://") && !is_container_host(url_host(origin)))
    return invalid_setting({origin, url.origin},
                           "an https:// URL, or an http:// URL of a loopback address, 169.254.170.2, "
                           "169.254.170.23 or [fd00:ec2::23]");
  return CredentialSource{"the container credentials endpoint at " + origin,
                          ContainerRole{url.value, variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"),
                                        variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")}};
}

Result<CredentialSource> instance_role(const Variables& variable, const Profile& profile) {
  if (equals_ignoring_case(variable("AWS_EC2_METADATA_DISABLED"), "true"))
    return misconfigured(
        "TROUPE_S3_INSTANCE_ROLE=1 conflicts with AWS_EC2_METADATA_DISABLED=true; unset one");
  Setting mode = find_setting(variable, {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"}, profile,
                              "ec2_metadata_service_endpoint_mode");
  bool is_ipv6 = equals_ignoring_case(mode.value, "IPv6");
  if (!mode.value.empty() && !is_ipv6 && !equals_ignoring_case(mode.value, "IPv4"))
    return invalid_setting(mode, "IPv4 or IPv6");
  Setting url =
      find_setting(variable, {"AWS_EC2_METADATA_SERVICE_ENDPOINT"}, profile, "ec2_metadata_service_endpoint");
  if (url.value.empty()) url.value = is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
  if (auto checked = check_url(url); !checked) return checked.error();
  while (url.value.back() == '/') url.value.pop_back();
  return CredentialSource{"the instance metadata service at " + url.value, InstanceRole{url.value}};
}

Error no_credentials(const Profile& profile) {
  return misconfigured(
      fmt::format("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add keys or a "
                  "credential_process to profile \"{}\" in {}, or set AWS_WEB_IDENTITY_TOKEN_FILE and "
                  "AWS_ROLE_ARN, or set "
                  "TROUPE_S3_INSTANCE_ROLE=1 to use the role of an EC2 instance",
                  profile.name, profile.files));
}

}  // namespace

Result<CredentialSource> choose_credential_source(const Variables& variable, const Profile& profile) {
  auto has = [&](const char* key) { return !profile.get(key).empty(); };
  if (!variable("AWS_ACCESS_KEY_ID").empty()) return environment_keys(variable);

  if (has("role_arn") && !has("web_identity_token_file")) {
    for (const char* key : {"source_profile", "credential_source"})
      if (has(key)) return unsupported_profile(profile, fmt::format("role_arn with {}", key));
    return unsupported_profile(profile, "role_arn without web_identity_token_file");
  }
  Setting token_file =
      find_setting(variable, {"AWS_WEB_IDENTITY_TOKEN_FILE"}, profile, "web_identity_token_file");
  if (!token_file.value.empty()) return web_identity(token_file, variable, profile);

  for (const char* key : {"sso_account_id", "sso_role_name"})
    if (has(key)) return unsupported_profile(profile, fmt::format("SSO ({})", key));
  if (has_access_key(profile.credentials)) return profile_keys(profile.credentials, profile);
  if (has("login_session")) return unsupported_profile(profile, "login_session");
  if (has("credential_process"))
    return credential_process(find_setting(variable, {}, profile, "credential_process"));
  if (has_access_key(profile.config)) return profile_keys(profile.config, profile);
  // Without an account and a role, these keys may serve a credential process, so they are checked last.
  for (const char* key : {"sso_session", "sso_start_url"})
    if (has(key)) return unsupported_profile(profile, fmt::format("SSO ({})", key));

  Setting container = find_setting(
      variable, {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"}, {}, "");
  if (!container.value.empty()) return container_role(container, variable);

  Setting opt_in = find_setting(variable, {"TROUPE_S3_INSTANCE_ROLE"}, {}, "");
  if (opt_in.value == "1") return instance_role(variable, profile);
  if (!opt_in.value.empty() && opt_in.value != "0") return invalid_setting(opt_in, "0 or 1");
  return no_credentials(profile);
}

}  // namespace troupe::s3
