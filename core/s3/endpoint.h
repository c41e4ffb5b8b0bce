// Determines the region and the URLs of AWS services. All functions are pure. Errors have the kind
// invalid_argument.
#pragma once

#include <string>
#include <string_view>

#include "core/base/error.h"
#include "core/s3/profile.h"

namespace troupe::s3 {

enum class Service { s3, sts };

bool is_region(std::string_view text);
// Returns us-east-1 if no region is configured.
Result<std::string> find_region(const Variables& variable, const Profile& profile);

// Returns the URL that the user configured, without a trailing slash, or "" if there is none.
Result<std::string> find_endpoint(Service service, const Variables& variable, const Profile& profile);
std::string aws_endpoint(Service service, const std::string& region);

// Accepts an http:// or https:// URL that has a host and no user name or password.
Result<void> check_url(const Setting& url);
// Returns the scheme, host and port of a checked URL.
std::string url_origin(const std::string& url);
// Returns the host of a checked URL. An IPv6 address keeps its brackets.
std::string url_host(const std::string& url);
bool is_ip_address(const std::string& host);

}  // namespace troupe::s3
