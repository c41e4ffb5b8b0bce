#include "core/blobs/s3/address.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/http/message.h"

namespace troupe::s3 {
namespace {

constexpr std::string_view kScheme = "s3://";

Error wrong(const std::string& why) { return {ErrorKind::invalid_argument, why}; }

}  // namespace

bool is_address(std::string_view text) { return text.substr(0, kScheme.size()) == kScheme; }

Result<Address> parse_address(const std::string& text,
                              const std::function<std::string(const char* variable)>& variable) {
  auto first_of = [&](std::initializer_list<const char*> names) {
    for (const char* name : names)
      if (std::string value = variable(name); !value.empty()) return value;
    return std::string();
  };
  Address out;
  std::string rest = is_address(text) ? text.substr(kScheme.size()) : "";
  std::size_t slash = std::min(rest.find('/'), rest.size());
  out.bucket = rest.substr(0, slash);
  out.prefix = rest.substr(std::min(slash + 1, rest.size()));
  while (!out.prefix.empty() && out.prefix.back() == '/') out.prefix.pop_back();
  if (out.bucket.empty() || encode_url(out.bucket) != out.bucket)
    return wrong(fmt::format("expected s3://BUCKET/PREFIX, got \"{}\"", text));
  out.key = variable("AWS_ACCESS_KEY_ID");
  out.secret = variable("AWS_SECRET_ACCESS_KEY");
  if (out.key.empty() || out.secret.empty())
    return wrong(fmt::format("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must be set to access {}", text));
  out.token = variable("AWS_SESSION_TOKEN");
  out.region = first_of({"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (out.region.empty()) out.region = "us-east-1";
  out.endpoint = first_of({"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  if (out.endpoint.empty()) out.endpoint = "https://s3." + out.region + ".amazonaws.com";
  while (out.endpoint.size() > 1 && out.endpoint.back() == '/') out.endpoint.pop_back();
  if (out.endpoint.rfind("http://", 0) != 0 && out.endpoint.rfind("https://", 0) != 0)
    return wrong(
        fmt::format("AWS_ENDPOINT_URL must start with http:// or https://, got \"{}\"", out.endpoint));
  return out;
}

std::string encoded(std::string_view text, bool keeps_slashes) {
  std::string out;
  for (char c : text) out += c == '/' && keeps_slashes ? "/" : encode_url({&c, 1});
  return out;
}

std::string query(std::vector<std::pair<std::string, std::string>> fields) {
  for (auto& [name, value] : fields) {
    name = encoded(name, false);
    value = encoded(value, false);
  }
  std::sort(fields.begin(), fields.end());
  std::string out;
  for (const auto& [name, value] : fields) {
    if (!out.empty()) out += '&';
    out += name;
    out += '=';
    out += value;
  }
  return out;
}

}  // namespace troupe::s3
