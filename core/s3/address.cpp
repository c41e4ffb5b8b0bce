#include "core/s3/address.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/http/message.h"
#include "core/s3/endpoint.h"

namespace troupe::s3 {
namespace {

constexpr std::string_view kScheme = "s3://";

Error wrong(const std::string& why) { return {ErrorKind::invalid_argument, why}; }

Result<AddressingStyle> find_style(const Variables& variable, const Profile& profile) {
  Setting style = find_setting(variable, {"TROUPE_S3_ADDRESSING_STYLE"}, profile, "s3.addressing_style");
  if (style.value.empty() || style.value == "auto") return AddressingStyle::automatic;
  if (style.value == "path") return AddressingStyle::path;
  if (style.value == "virtual") return AddressingStyle::virtual_hosted;
  return invalid_setting(style, "auto, path or virtual");
}

// A wildcard certificate covers only one label, so a name with dots cannot be a host under HTTPS.
bool can_be_host(const std::string& bucket, bool allows_dots) {
  auto is_alphanumeric = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  auto is_allowed = [&](char c) { return is_alphanumeric(c) || c == '-' || (c == '.' && allows_dots); };
  return bucket.size() >= 3 && bucket.size() <= 63 && is_alphanumeric(bucket.front()) &&
         is_alphanumeric(bucket.back()) && std::all_of(bucket.begin(), bucket.end(), is_allowed) &&
         bucket.find("..") == std::string::npos && !is_ip_address(bucket);
}

bool is_virtual_hosted(const Address& address) {
  if (address.style == AddressingStyle::path) return false;
  if (address.style == AddressingStyle::automatic && address.has_custom_endpoint) return false;
  return !is_ip_address(url_host(address.endpoint)) &&
         can_be_host(address.bucket, address.endpoint.starts_with("http://"));
}

}  // namespace

bool is_address(std::string_view text) { return text.substr(0, kScheme.size()) == kScheme; }

Result<Address> parse_address(const std::string& text, const Variables& variable, const Profile& profile) {
  Address out;
  std::string rest = is_address(text) ? text.substr(kScheme.size()) : "";
  std::size_t slash = std::min(rest.find('/'), rest.size());
  out.bucket = rest.substr(0, slash);
  out.prefix = rest.substr(std::min(slash + 1, rest.size()));
  while (!out.prefix.empty() && out.prefix.back() == '/') out.prefix.pop_back();
  if (out.bucket.empty() || encode_url(out.bucket) != out.bucket)
    return wrong(fmt::format("expected s3://BUCKET/PREFIX, got \"{}\"", text));
  auto region = find_region(variable, profile);
  if (!region) return region.error();
  auto endpoint = find_endpoint(Service::s3, variable, profile);
  if (!endpoint) return endpoint.error();
  auto style = find_style(variable, profile);
  if (!style) return style.error();
  out.endpoint = *endpoint;
  out.has_custom_endpoint = !endpoint->empty();
  out.style = *style;
  set_region(out, *region);
  return out;
}

std::string object_url(const Address& address, const std::string& key) {
  std::string path;
  if (!key.empty()) path = "/" + encoded(address.prefix.empty() ? key : address.prefix + "/" + key, true);
  if (!is_virtual_hosted(address)) return address.endpoint + "/" + address.bucket + path;
  std::string url = address.endpoint;
  url.insert(url.find("://") + 3, address.bucket + ".");
  return url + (path.empty() ? "/" : path);
}

void set_region(Address& address, const std::string& region) {
  address.region = region;
  if (!address.has_custom_endpoint) address.endpoint = aws_endpoint(Service::s3, region);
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
