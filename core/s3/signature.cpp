#include "core/s3/signature.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <stdexcept>

#include "core/auth/hmac.h"
#include "core/blobs/hash.h"
#include "core/s3/endpoint.h"
#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

using Bytes = std::vector<unsigned char>;

Bytes sign_text(const Bytes& key, std::string_view text) {
  Result<HmacCode> code = hmac_sha256(key, text);
  if (!code) throw std::runtime_error(code.error().message);
  return {code->begin(), code->end()};
}

std::string collapse_spaces(std::string_view value) {
  std::string collapsed;
  for (char c : text::trim(value))
    if (c != ' ' || !collapsed.ends_with(' ')) collapsed += c;
  return collapsed;
}

// Omits the default port, as the AWS SDKs do, because proxies may remove it. Also omits the zone of an IPv6
// address, which has meaning only on this machine.
std::string host_header(std::string_view origin) {
  std::string_view default_port = origin.starts_with("https://") ? ":443" : ":80";
  if (origin.ends_with(default_port)) origin.remove_suffix(default_port.size());
  std::string host = text::lowercase(origin.substr(origin.find("://") + 3));
  if (std::size_t zone = host.find('%'); host.starts_with('[') && zone != std::string::npos)
    host.erase(zone, host.find(']') - zone);
  return host;
}

}  // namespace

std::vector<std::string> signed_headers(const UnsignedRequest& request, const Credentials& credentials,
                                        const std::string& region, std::time_t now) {
  std::string origin = url_origin(std::string(request.url));
  std::string_view target = request.url.substr(origin.size());
  std::string_view path = target.substr(0, target.find('?'));
  std::string_view query = target.substr(std::min(path.size() + 1, target.size()));
  std::string timestamp = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now));
  std::string day = timestamp.substr(0, timestamp.find('T'));

  std::map<std::string, std::string_view> fields;
  std::string host = host_header(origin);
  fields["host"] = host;
  fields["x-amz-content-sha256"] = request.body_hash;
  fields["x-amz-date"] = timestamp;
  if (!credentials.token.empty()) fields["x-amz-security-token"] = credentials.token;
  if (std::size_t colon = request.condition.find(':'); colon != std::string_view::npos)
    fields[text::lowercase(request.condition.substr(0, colon))] = request.condition.substr(colon + 1);

  std::vector<std::string> headers;
  std::string canonical_headers;
  std::string names;
  for (const auto& [name, value] : fields) {
    headers.push_back(fmt::format("{}: {}", name, text::trim(value)));
    canonical_headers += fmt::format("{}:{}\n", name, collapse_spaces(value));
    names += names.empty() ? name : ";" + name;
  }
  std::string canonical_request = fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, path, query,
                                              canonical_headers, names, request.body_hash);
  std::string scope = fmt::format("{}/{}/s3/aws4_request", day, region);

  std::string secret = "AWS4" + credentials.secret;
  Bytes key(secret.begin(), secret.end());
  for (const char* part : {day.c_str(), region.c_str(), "s3", "aws4_request"}) key = sign_text(key, part);
  Bytes signature = sign_text(
      key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", timestamp, scope, hash_of(canonical_request)));
  headers.push_back(
      fmt::format("authorization: AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={:02x}",
                  credentials.key, scope, names, fmt::join(signature, "")));
  return headers;
}

}  // namespace troupe::s3
