// The expected signatures are those of botocore's S3SigV4Auth for the same requests.
#include <gtest/gtest.h>

#include "core/blobs/hash.h"
#include "core/s3/signature.h"

namespace troupe::s3 {
namespace {

std::vector<std::string> sign(std::string_view method, std::string_view url, std::string_view condition = "",
                              const std::string& token = "") {
  constexpr std::time_t kNow = 1893553445;  // 2030-01-02T03:04:05Z
  Credentials credentials;
  credentials.key = "key";
  credentials.secret = "a+secret/=";
  credentials.token = token;
  return signed_headers({method, url, hash_of(""), condition}, credentials, "eu-central-1", kNow);
}

std::string signature_in(const std::vector<std::string>& headers) {
  return headers.back().substr(headers.back().rfind('=') + 1);
}

TEST(S3Signature, CoversAnEncodedQuery) {
  auto headers = sign("GET", "http://127.0.0.1:9000/runs?list-type=2&prefix=a%20b%2Bc%3Dd%2F");
  EXPECT_EQ(headers.front(), "host: 127.0.0.1:9000");
  EXPECT_EQ(signature_in(headers), "705abf606354bc90fd170bdf08f1d8683b4439b78942ca6053d7ae773364198a");
}

TEST(S3Signature, CoversDotSegmentsTheConditionAndTheToken) {
  std::string authorization =
      "authorization: AWS4-HMAC-SHA256 Credential=key/20300102/eu-central-1/s3/aws4_request, "
      "SignedHeaders=host;if-match;x-amz-content-sha256;x-amz-date;x-amz-security-token, "
      "Signature=141fab5ad2c06ee9f09b19a6eab000e0ccc5f659312462ab884d9f2ee772ff6a";
  std::vector<std::string> expected = {
      "host: runs.example.com",       "if-match: \"a  b\"",          "x-amz-content-sha256: " + hash_of(""),
      "x-amz-date: 20300102T030405Z", "x-amz-security-token: token", authorization};
  EXPECT_EQ(sign("PUT", "https://Runs.example.com:443/a/../b/./c%2B%C3%A9", "If-Match: \"a  b\" ", "token"),
            expected);
}

TEST(S3Signature, OmitsOnlyTheDefaultPortOfTheScheme) {
  EXPECT_EQ(signature_in(sign("HEAD", "http://[::1]:80/runs/x")),
            "a7c4917d164de9a516400b4de0ac4a8d609c9d3581e0631557023724af7caa55");
  EXPECT_EQ(signature_in(sign("GET", "http://store.example.com:443/")),
            "aff84f73940f9356bfca4b9986fdf8bad2e7da2e78cc9c05a37c16bb3ec6a0d2");
}

TEST(S3Signature, OmitsTheZoneOfAnIpv6Address) {
  EXPECT_EQ(sign("GET", "http://[fe80::1%25eth0]:9000/runs").front(), "host: [fe80::1]:9000");
}

}  // namespace
}  // namespace troupe::s3
