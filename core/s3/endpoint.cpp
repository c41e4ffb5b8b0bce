#include "core/s3/endpoint.h"

#include <arpa/inet.h>
#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "core/s3/values.h"

namespace troupe::s3 {
namespace {

std::string service_name(Service service) { return service == Service::s3 ? "s3" : "sts"; }

}  // namespace

// S3-compatible stores choose their own names, such as "auto", "US-EAST-04A" or "eu_1".
bool is_region(std::string_view text) {
  auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
  return !text.empty() && text.size() < 64 && std::all_of(text.begin(), text.end(), is_allowed);
}

Result<std::string> find_region(const Variables& variable, const Profile& profile) {
  Setting region = find_setting(variable, {"AWS_REGION", "AWS_DEFAULT_REGION"}, profile, "region");
  if (region.value.empty()) return std::string("us-east-1");
  if (!is_region(region.value))
    return invalid_setting(region, "a name of letters, digits, hyphens and underscores, such as eu-west-1");
  return region.value;
}

Result<std::string> find_endpoint(Service service, const Variables& variable, const Profile& profile) {
  const char* specific = service == Service::s3 ? "AWS_ENDPOINT_URL_S3" : "AWS_ENDPOINT_URL_STS";
  Setting url = find_setting(variable, {specific, "AWS_ENDPOINT_URL"}, {}, "");
  auto listed = profile.services.find(service_name(service) + ".endpoint_url");
  if (url.value.empty() && listed != profile.services.end())
    url = {listed->second, fmt::format("{} in [services {}]", listed->first, profile.get("services"))};
  if (url.value.empty()) url = find_setting(variable, {}, profile, "endpoint_url");
  if (url.value.empty()) return std::string();
  if (auto checked = check_url(url); !checked) return checked.error();
  while (url.value.back() == '/') url.value.pop_back();
  return url.value;
}

std::string aws_endpoint(Service service, const std::string& region) {
  const char* domain = region.starts_with("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
  return fmt::format("https://{}.{}.{}", service_name(service), region, domain);
}

Result<void> check_url(const Setting& url) {
  const std::string& text = url.value;
  if (text.find('@') != std::string::npos)
    return Error(ErrorKind::invalid_argument,
                 url.origin + " must be a URL without a user name or password, got one that contains @");
  bool has_scheme = text.starts_with("http://") || text.starts_with("https://");
  if (!has_scheme || url_host(text).empty() || has_control_characters(text) ||
      text.find_first_of(" \\") != std::string::npos)
    return invalid_setting(url, "a URL that starts with http:// or https://");
  if (std::ranges::any_of(url_host(text), [](unsigned char c) { return c > 0x7f; }))
    return invalid_setting(url, "a URL with an ASCII host (use the xn-- form of an international name)");
  return {};
}

std::string url_origin(const std::string& url) {
  return url.substr(0, url.find_first_of("/?#", url.find("://") + 3));
}

std::string url_host(const std::string& url) {
  std::string host = url_origin(url).substr(url.find("://") + 3);
  return host.substr(0, host.starts_with('[') ? host.find(']') + 1 : host.find(':'));
}

bool is_ip_address(const std::string& host) {
  in_addr ignored{};
  return host.starts_with('[') || ::inet_pton(AF_INET, host.c_str(), &ignored) == 1;
}

}  // namespace troupe::s3
