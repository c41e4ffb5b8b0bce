// The responses of S3 servers, the AWS configuration files and s3:// addresses. Every parser gets each input.
#include <string>

#include "core/s3/address.h"
#include "core/s3/listing.h"
#include "core/s3/profile.h"
#include "core/s3/response.h"
#include "core/s3/values.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::s3_target {
namespace {

void read_response(const std::string& body) {
  if (s3::parse_page(body)) mark_accepted();
  // A server that always returns the same page must not keep the client busy.
  (void)s3::list_all_pages([&](const std::string&) -> Result<std::string> { return body; });
  for (int status : {200, 301, 400, 403, 503}) {
    s3::Answer answer{status, body};
    (void)s3::classify(answer);
    require(!s3::has_control_characters(s3::redirected_region(answer, "us-east-1")), "a region fits a URL");
    require(s3::describe_response(answer, {"swordfish"}).find("swordfish") == std::string::npos,
            "an error has no secret");
  }
}

void read_configuration(const std::string& content) {
  s3::Variables no_variables = [](const char*) { return std::string(); };
  auto check_address = [&](const std::string& address, const s3::Profile& profile) {
    auto parsed = s3::parse_address(address, no_variables, profile);
    if (!parsed) return;
    mark_accepted();
    require(!s3::has_control_characters(s3::object_url(*parsed, "a b")), "a URL has no control characters");
  };
  check_address(content, {});
  if (auto profile = s3::parse_profile(no_variables, {"config", content}, {"credentials", ""}))
    check_address("s3://bucket/prefix", *profile);
  (void)s3::parse_profile(no_variables, {"config", ""}, {"credentials", content});
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  std::string content(text_of(input));
  read_response(content);
  read_configuration(content);
  if (s3::parse_timestamp(content)) mark_accepted();
  (void)s3::split_command(content);
}

std::vector<Input> seeds() {
  return {
      input_of("<?xml version=\"1.0\"?><ListBucketResult><EncodingType>url</EncodingType>"
               "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;&#x41;&#66;"
               "</NextContinuationToken><Contents><Key>a%2Fb+c</Key><Size>12</Size>"
               "<LastModified>2030-01-02T03:04:05.678Z</LastModified></Contents></ListBucketResult>"),
      input_of("<Error><Code>AuthorizationHeaderMalformed</Code><Message>swordfish &lt;a&gt;</Message>"
               "<Region>eu-central-1</Region></Error>"),
      input_of("[default]\r\nregion = eu-west-1\r\nservices = local\r\ns3 =\r\n  addressing_style = path\r\n"
               "; comment\r\n[services local]\r\ns3 =\r\n  endpoint_url = http://store:9000\r\n"
               "[profile other]\r\ncredential_process = fetch 'a b' \"c\\\"d\"\r\n"),
      input_of("s3://my.bucket/runs/7/"), input_of("2030-01-02T03:04:05.678+01:00")};
}

const bool kIsRegistered = register_target({"s3", run, seeds});

}  // namespace troupe::fuzz::s3_target
