// Signs S3 requests with AWS Signature Version 4. The function is pure.
//
// CURLOPT_AWS_SIGV4 cannot replace this code: libcurl 8.14, which Debian 13 ships, computes a wrong signature
// for a query that contains "%2B", and refuses to sign a path with "." or ".." segments.
#pragma once

#include <ctime>
#include <string>
#include <string_view>
#include <vector>

#include "core/s3/credentials.h"

namespace troupe::s3 {

// The request borrows all of its text.
struct UnsignedRequest {
  std::string_view method;
  std::string_view url;        // It has a path, and is encoded and ordered by object_url() and query().
  std::string_view body_hash;  // SHA-256, in hexadecimal.
  std::string_view condition;  // A header such as "If-None-Match: *", or "".
};

// Returns all headers to send, each as "name: value". They include the host, because it is signed. Throws
// std::runtime_error if OpenSSL lacks HMAC-SHA256.
std::vector<std::string> signed_headers(const UnsignedRequest& request, const Credentials& credentials,
                                        const std::string& region, std::time_t now);

}  // namespace troupe::s3
