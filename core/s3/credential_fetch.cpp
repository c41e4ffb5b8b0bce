#include "core/s3/credential_fetch.h"

#include <fmt/core.h>

#include <ctime>

#include "core/os/capture.h"
#include "core/os/process.h"
#include "core/s3/address.h"
#include "core/s3/environment.h"
#include "core/s3/response.h"
#include "core/s3/retry.h"
#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

constexpr std::chrono::seconds kProcessLimit{60};
constexpr std::chrono::seconds kStsLimit{15};
constexpr std::chrono::seconds kMetadataLimit{5};
constexpr RetryPolicy kSourceRetries{4, std::chrono::seconds(30)};

// Callers of the store take not_found to mean that an object does not exist, so it must not come from here.
Error source_error(const std::string& message) { return {ErrorKind::unauthenticated, message}; }

Result<std::string> read_token(const std::string& path, const std::string& what) {
  auto bytes = read_small_file(path, what);
  if (!bytes) return source_error(bytes.error().message);
  std::string token(text::trim(*bytes));
  if (token.empty())
    return source_error(fmt::format("{} ({}) must contain a token, but is empty", path, what));
  return token;
}

// Returns the body of a successful response. `secret` is removed from errors.
Result<std::string> call_source(const HttpCall& call, const std::string& origin, const std::string& secret) {
  auto transfer = Transfer::create();
  if (!transfer) return transfer.error();
  auto answer = with_retries(kSourceRetries, [&] { return (*transfer)->perform(call); });
  if (!answer) return Error(ErrorKind::unavailable, origin + " cannot be reached: " + answer.error().message);
  if (answer->status == 200) return std::move(answer->body);
  Outcome outcome = classify(*answer);
  bool may_recover = outcome == Outcome::transient || outcome == Outcome::throttled;
  return Error(may_recover ? ErrorKind::unavailable : ErrorKind::unauthenticated,
               origin + " returned " + describe_response(*answer, {secret}));
}

// A proxy would see the credentials, and could return those of its own machine.
HttpCall metadata_call(std::string url) {
  HttpCall call;
  call.url = std::move(url);
  call.limit = kMetadataLimit;
  call.bypasses_proxy = true;
  return call;
}

Result<Credentials> fetch_from(const Credentials& keys, const std::string&) { return keys; }

Result<Credentials> fetch_from(const CredentialProcess& process, const std::string& origin) {
  auto environment = overlay_environment({}, {"TROUPE_TOKEN", "TROUPE_HEAD"});
  auto done = capture_command(process.command, {"", std::move(environment), kProcessLimit});
  if (!done) {
    bool is_late = done.error().kind == ErrorKind::unavailable;
    return Error(is_late ? ErrorKind::unavailable : ErrorKind::unauthenticated,
                 origin + " failed: " + done.error().message);
  }
  if (done->wait_status != 0)
    return source_error(
        fmt::format("{} failed: {} {}. Run it in a terminal to see its output, which is omitted "
                    "here because it may contain secrets",
                    origin, process.command.front(), describe_exit(done->wait_status)));
  return parse_process_credentials(done->output, origin);
}

Result<Credentials> fetch_from(const WebIdentity& identity, const std::string& origin) {
  auto token = read_token(identity.token_file, "the web identity token file");
  if (!token) return token.error();
  std::string session = identity.session_name;
  if (session.empty()) session = fmt::format("troupe-{}", std::time(nullptr));
  std::string form = query({{"Action", "AssumeRoleWithWebIdentity"},
                            {"Version", "2011-06-15"},
                            {"RoleArn", identity.role_arn},
                            {"RoleSessionName", session},
                            {"WebIdentityToken", *token}});
  HttpCall call;
  call.method = "POST";
  call.url = identity.sts_endpoint + "/";
  call.body = form;
  call.limit = kStsLimit;
  auto xml = call_source(call, origin, *token);
  if (!xml) return xml.error();
  return parse_sts_credentials(*xml, origin);
}

Result<Credentials> fetch_from(const ContainerRole& role, const std::string& origin) {
  const char* name = role.token_file.empty() ? "AWS_CONTAINER_AUTHORIZATION_TOKEN"
                                             : "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
  Result<std::string> token = role.token;
  if (!role.token_file.empty()) token = read_token(role.token_file, name);
  if (!token) return token.error();
  if (has_control_characters(*token))
    return source_error(fmt::format("the token in {} must be one line without control characters", name));
  HttpCall call = metadata_call(role.url);
  call.headers = {"Accept: application/json"};
  if (!token->empty()) call.headers.push_back("Authorization: " + *token);
  auto json = call_source(call, origin, *token);
  if (!json) return json.error();
  return parse_role_credentials(*json, origin);
}

// Uses only IMDSv2, in which every request carries a session token.
Result<Credentials> fetch_from(const InstanceRole& role, const std::string& origin) {
  HttpCall session = metadata_call(role.endpoint + "/latest/api/token");
  session.method = "PUT";
  session.headers = {"X-aws-ec2-metadata-token-ttl-seconds: 300"};
  auto response = call_source(session, origin + ", asked for an IMDSv2 token,", "");
  if (!response) return response.error();
  std::string token(text::trim(*response));
  if (token.empty() || has_control_characters(token))
    return source_error(origin + " returned an IMDSv2 token that is not one line of text");

  HttpCall call = metadata_call(role.endpoint + "/latest/meta-data/iam/security-credentials/");
  call.headers = {"X-aws-ec2-metadata-token: " + token};
  auto name = call_source(call, origin + ", asked for the instance's IAM role,", token);
  if (!name) return name.error();
  if (text::trim(*name).empty())
    return source_error(origin + " lists no IAM role; attach one to the instance");
  // Role names may contain +=,.@-_, all of which are valid in a path and must arrive unescaped.
  call.url += text::trim(name->substr(0, name->find('\n')));
  auto json = call_source(call, origin, token);
  if (!json) return json.error();
  return parse_role_credentials(*json, origin);
}

}  // namespace

Result<Credentials> fetch_credentials(const CredentialSource& source) {
  return std::visit([&](const auto& provider) { return fetch_from(provider, source.origin); },
                    source.provider);
}

}  // namespace troupe::s3
