// Parses "s3://BUCKET/PREFIX" and builds the URLs of requests. All functions are pure.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/s3/profile.h"

namespace troupe::s3 {

enum class AddressingStyle { automatic, path, virtual_hosted };

struct Address {
  std::string bucket, prefix;  // Without leading or trailing slashes, as in "" or "runs/7".
  std::string endpoint;        // https://s3.eu-central-1.amazonaws.com
  std::string region;
  bool has_custom_endpoint = false;
  AddressingStyle style = AddressingStyle::automatic;
};

bool is_address(std::string_view text);

// Takes the region, the endpoint and the addressing style from the environment and the profile, as
// docs/operations/s3.md describes. Fails with invalid_argument.
Result<Address> parse_address(const std::string& text, const Variables& variable,
                              const Profile& profile = {});

// Returns the URL of an object below the prefix, or of the bucket if `key` is empty.
std::string object_url(const Address& address, const std::string& key);

// Changes the region, and the endpoint unless the user configured it.
void set_region(Address& address, const std::string& region);

// Percent-encodes a part of a URL as signatures require.
std::string encoded(std::string_view text, bool keeps_slashes);
// Returns the sorted and encoded fields, as in "list-type=2&prefix=a%2Fb".
std::string query(std::vector<std::pair<std::string, std::string>> fields);

}  // namespace troupe::s3
