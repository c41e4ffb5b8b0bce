#include <gtest/gtest.h>

#include <map>

#include "core/s3/address.h"
#include "core/s3/listing.h"

namespace troupe::s3 {
namespace {

Result<Address> parse(const std::string& text, std::map<std::string, std::string> variables) {
  return parse_address(text, [&](const char* name) { return variables[name]; });
}

const std::map<std::string, std::string> kKeys = {{"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s"}};

TEST(S3Address, UsesTheStandardAwsVariables) {
  auto variables = kKeys;
  auto found = parse("s3://runs/a/b/", variables);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->bucket, "runs");
  EXPECT_EQ(found->prefix, "a/b");
  EXPECT_EQ(found->endpoint, "https://s3.us-east-1.amazonaws.com");
  variables["AWS_DEFAULT_REGION"] = "eu-west-1";
  variables["AWS_ENDPOINT_URL"] = "http://127.0.0.1:9000/";
  found = parse("s3://runs", variables);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->region, "eu-west-1");
  EXPECT_EQ(found->endpoint, "http://127.0.0.1:9000");
  EXPECT_EQ(found->prefix, "");
}

TEST(S3Address, ErrorsNameTheMissingPart) {
  for (const char* wrong : {"s3://", "s3:///x", "s3://a b/x", "runs"})
    EXPECT_FALSE(parse(wrong, kKeys)) << wrong;
}

std::string url_of(const std::string& text, const std::map<std::string, std::string>& variables) {
  auto address = parse(text, variables);
  return address ? object_url(*address, "k") : address.error().message;
}

TEST(S3Address, IsVirtualHostedOnAwsIfTheNameAllowsIt) {
  EXPECT_EQ(url_of("s3://runs/a b", {}), "https://runs.s3.us-east-1.amazonaws.com/a%20b/k");
  EXPECT_EQ(url_of("s3://runs", {{"AWS_REGION", "cn-north-1"}}),
            "https://runs.s3.cn-north-1.amazonaws.com.cn/k");
  for (std::string bucket : {"my.runs", "Runs", "my_runs", "ab", "runs-"})
    EXPECT_EQ(url_of("s3://" + bucket, {}), "https://s3.us-east-1.amazonaws.com/" + bucket + "/k");
  EXPECT_EQ(url_of("s3://runs", {{"TROUPE_S3_ADDRESSING_STYLE", "path"}}),
            "https://s3.us-east-1.amazonaws.com/runs/k");
}

TEST(S3Address, IsVirtualHostedElsewhereOnlyOnRequest) {
  auto url = [](const char* endpoint, const char* style) {
    return url_of("s3://runs", {{"AWS_ENDPOINT_URL", endpoint}, {"TROUPE_S3_ADDRESSING_STYLE", style}});
  };
  EXPECT_EQ(url("https://store.test", ""), "https://store.test/runs/k");
  EXPECT_EQ(url("https://store.test:9/base/", "virtual"), "https://runs.store.test:9/base/k");
  EXPECT_EQ(url("http://127.0.0.1:9", "virtual"), "http://127.0.0.1:9/runs/k");
  EXPECT_EQ(url("http://[::1]:9", "virtual"), "http://[::1]:9/runs/k");
  EXPECT_EQ(url("", "host"), "TROUPE_S3_ADDRESSING_STYLE must be auto, path or virtual, got \"host\"");
  for (const char* wrong : {"store.test", "http://", "http://user:secret@store.test", "http://müller.test"}) {
    EXPECT_TRUE(url(wrong, "").starts_with("AWS_ENDPOINT_URL must be a URL")) << wrong;
    EXPECT_EQ(url(wrong, "").find("secret"), std::string::npos);
  }
}

TEST(S3Address, ARedirectKeepsACustomEndpoint) {
  Address aws = *parse("s3://runs", {});
  set_region(aws, "eu-west-1");
  EXPECT_EQ(object_url(aws, ""), "https://runs.s3.eu-west-1.amazonaws.com/");
  Address custom = *parse("s3://runs", {{"AWS_ENDPOINT_URL", "http://store.test"}});
  set_region(custom, "eu-west-1");
  EXPECT_EQ(object_url(custom, ""), "http://store.test/runs");
  EXPECT_FALSE(parse("s3://runs", {{"AWS_REGION", "other.test/"}}));
}

TEST(S3Address, QueriesAreEncodedAndInOrder) {
  EXPECT_EQ(query({{"prefix", "a b/+="}, {"list-type", "2"}, {"uploads", ""}}),
            "list-type=2&prefix=a%20b%2F%2B%3D&uploads=");
  EXPECT_EQ(encoded("runs/a%2F b", true), "runs/a%252F%20b");
}

TEST(S3Listing, IsParsed) {
  auto page = parse_page(
      "<?xml version=\"1.0\"?><ListBucketResult xmlns=\"x\"><IsTruncated>true</IsTruncated><Contents>"
      "<Key>a%20b/c%2Bd</Key><LastModified>1970-01-02T00:00:01.000Z</LastModified><Size>12</Size></Contents>"
      "</ListBucketResult>");
  ASSERT_TRUE(page);
  EXPECT_TRUE(page->has_more);
  EXPECT_EQ(page->objects, (std::vector<Object>{{"a b/c+d", 12, 86401}}));
  EXPECT_FALSE(parse_page("<html>"));
  EXPECT_FALSE(parse_page("<ListBucketResult><Contents><Key>a</Key>"));
}

std::string page_of(const std::string& truncated, const std::string& token, const std::string& key) {
  std::string contents = key.empty() ? "" : "<Contents><Key>" + key + "</Key></Contents>";
  return "<ListBucketResult><IsTruncated>" + truncated + "</IsTruncated><NextContinuationToken>" + token +
         "</NextContinuationToken>" + contents + "</ListBucketResult>";
}

Result<std::vector<Object>> list_pages(const std::map<std::string, std::string>& pages) {
  return list_all_pages([&](const std::string& token) -> Result<std::string> { return pages.at(token); });
}

TEST(S3Listing, ContinuesAfterEmptyPages) {
  auto all = list_pages(
      {{"", page_of("true", "1", "a")}, {"1", page_of("true", "2", "")}, {"2", page_of("false", "", "b")}});
  ASSERT_TRUE(all);
  EXPECT_EQ(*all, (std::vector<Object>{{"a"}, {"b"}}));
}

TEST(S3Listing, IsNeverPartial) {
  EXPECT_FALSE(list_pages({{"", page_of("true", "", "a")}}));
  EXPECT_FALSE(list_pages({{"", page_of("", "", "a")}}));
  EXPECT_FALSE(list_pages({{"", page_of("true", "1", "a")}, {"1", page_of("true", "1", "a")}}));
  EXPECT_FALSE(list_pages({{"", "<ListBucketResult><IsTruncated>false</IsTruncated>"}}));
  int count = 0;
  EXPECT_FALSE(list_all_pages([&](const std::string&) -> Result<std::string> {
    return page_of("true", std::to_string(++count), "");
  }));
}

}  // namespace
}  // namespace troupe::s3
