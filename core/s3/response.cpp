#include "core/s3/response.h"

#include <algorithm>
#include <initializer_list>

#include "core/s3/endpoint.h"
#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

constexpr std::size_t kMaxDescriptionBytes = 400;

}  // namespace

Outcome classify(const Answer& answer) {
  int status = answer.status;
  if ((status >= 200 && status < 300) || status == 404 || status == 412) return Outcome::accepted;
  std::string code = xml_text(answer.body, "Code");
  if (status == 429 || status == 503 ||
      text::is_one_of(code, {"SlowDown", "Throttling", "ThrottlingException", "RequestLimitExceeded"}))
    return Outcome::throttled;
  // 409 means that two conditional writes collided. 501 means that the server lacks a feature.
  if (status == 408 || status == 409 || (status >= 500 && status != 501) ||
      text::is_one_of(code, {"RequestTimeout", "RequestTimeoutException", "PriorRequestNotComplete",
                             "IDPCommunicationError"}))
    return Outcome::transient;
  // The response to HEAD has no body, so an expired token appears as a bare 400 or 403.
  bool is_bare = answer.body.empty() && (status == 400 || status == 401 || status == 403);
  if (is_bare || text::is_one_of(code, {"ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired",
                                        "InvalidToken", "InvalidAccessKeyId"}))
    return Outcome::stale_credentials;
  return Outcome::rejected;
}

std::string redirected_region(const Answer& answer, const std::string& current) {
  if (answer.status != 301 && answer.status != 302 && answer.status != 307 && answer.status != 400) return {};
  std::string region = answer.bucket_region.empty() ? xml_text(answer.body, "Region") : answer.bucket_region;
  // The region becomes part of a host name, so the server must not be able to send arbitrary text.
  return is_region(region) && region != current ? region : "";
}

std::string describe_response(const Answer& answer, const std::vector<std::string>& secrets) {
  std::string details;
  if (std::string code = xml_text(answer.body, "Code"); !code.empty()) details += " (" + code + ")";
  if (std::string message = xml_text(answer.body, "Message"); !message.empty()) details += ": " + message;
  constexpr std::string_view kMask = "***";
  for (const std::string& secret : secrets) {
    if (secret.empty()) continue;
    for (std::size_t at = 0; (at = details.find(secret, at)) != std::string::npos; at += kMask.size())
      details.replace(at, secret.size(), kMask);
  }
  return "HTTP status " + std::to_string(answer.status) + details.substr(0, kMaxDescriptionBytes);
}

}  // namespace troupe::s3
