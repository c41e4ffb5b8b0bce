// These tests only compare strings. None of the addresses in them is contacted.
#include <gtest/gtest.h>

#include "core/s3/address.h"
#include "core/s3/credential_source.h"
#include "core/s3/retry.h"
#include "core/s3/values.h"

namespace troupe::s3 {
namespace {

struct Machine {
  std::map<std::string, std::string> environment;
  std::string config;
  std::string credentials;

  Variables variables() {
    return [this](const char* name) { return environment[name]; };
  }
  Result<Profile> profile() {
    return parse_profile(variables(), {"config", config}, {"credentials", credentials});
  }
  Result<CredentialSource> source() { return choose_credential_source(variables(), *profile()); }
  template <class Provider>
  Provider provider() {
    return std::get<Provider>(source()->provider);
  }
};

template <class T>
testing::AssertionResult fails_with(const Result<T>& result, const std::string& text) {
  if (result) return testing::AssertionFailure() << "it succeeded";
  const std::string& message = result.error().message;
  if (message.find(text) == std::string::npos || message.find("s3cret") != std::string::npos)
    return testing::AssertionFailure() << message;
  return testing::AssertionSuccess();
}

TEST(S3Profile, ReadsWindowsFilesAndNestedKeys) {
  Machine machine{
      {{"AWS_PROFILE", "my work"}},
      "\xEF\xBB\xBF[profile  \"my work\"] # note\r\n; comment\r\n  Region: eu-west-1\r\n  s3 =\r\n"
      "    addressing_style = virtual\r\n  endpoint_url=https://store.test\r\n"
      "[default]\r\nmax_attempts = 2\r\n"};
  auto address = parse_address("s3://runs", machine.variables(), *machine.profile());
  ASSERT_TRUE(address);
  EXPECT_EQ(address->region, "eu-west-1");
  EXPECT_EQ(object_url(*address, "k"), "https://runs.store.test/k");
  EXPECT_EQ(machine.profile()->get("max_attempts"), "");
}

TEST(S3Profile, ErrorsNameTheLocationButQuoteNoLine) {
  EXPECT_TRUE(fails_with(Machine{{}, "", "[default]\ns3cret\n"}.profile(), "credentials, line 2"));
  EXPECT_TRUE(fails_with(Machine{{}, "key = s3cret\n"}.profile(), "config, line 1"));
  EXPECT_TRUE(
      fails_with(Machine{{}, "[default]\nregion = a\n key = s3cret\n"}.profile(), "region in config"));
  EXPECT_TRUE(fails_with(Machine{{{"AWS_PROFILE", "work"}}, "[work]\n"}.profile(), "[profile NAME]"));
  EXPECT_TRUE(fails_with(Machine{{}, "[default]\nservices = x\n"}.profile(), "[services NAME]"));
}

TEST(S3Profile, TheMostSpecificEndpointWins) {
  Machine machine{{}, "[default]\nendpoint_url = http://a.test\n"};
  auto endpoint = [&] {
    return parse_address("s3://runs", machine.variables(), *machine.profile())->endpoint;
  };
  EXPECT_EQ(endpoint(), "http://a.test");
  machine.config += "services = local\n[services local]\ns3 =\n  endpoint_url = http://b.test\n";
  EXPECT_EQ(endpoint(), "http://b.test");
  machine.environment["AWS_ENDPOINT_URL"] = "http://c.test";
  EXPECT_EQ(endpoint(), "http://c.test");
  machine.environment["AWS_ENDPOINT_URL_S3"] = "http://d.test";
  EXPECT_EQ(endpoint(), "http://d.test");
}

TEST(S3Profile, MaxAttemptsIsAPositiveInteger) {
  Machine machine{{}, "[default]\nmax_attempts = 3\n"};
  EXPECT_EQ(find_retry_policy(machine.variables(), *machine.profile())->max_attempts, 3);
  for (const char* wrong : {"0", "-1", "2x", "99999999999"}) {
    machine.environment["AWS_MAX_ATTEMPTS"] = wrong;
    EXPECT_TRUE(
        fails_with(find_retry_policy(machine.variables(), {}), "AWS_MAX_ATTEMPTS must be an integer"));
  }
}

TEST(S3CredentialSource, EachSourceOverridesTheOnesBeforeIt) {
  Machine machine;
  EXPECT_TRUE(fails_with(machine.source(), "AWS_ACCESS_KEY_ID"));
  machine.environment["TROUPE_S3_INSTANCE_ROLE"] = "1";
  EXPECT_EQ(machine.provider<InstanceRole>().endpoint, "http://169.254.169.254");
  machine.environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://127.0.0.1:9/c";
  EXPECT_EQ(machine.provider<ContainerRole>().url, "http://127.0.0.1:9/c");
  machine.environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] = "/v2/c";
  EXPECT_EQ(machine.provider<ContainerRole>().url, "http://169.254.170.2/v2/c");
  machine.config =
      "[default]\naws_access_key_id = config\naws_secret_access_key = s\naws_session_token = t\n";
  EXPECT_EQ(machine.provider<Credentials>(), (Credentials{"config", "s", "t"}));
  machine.config += "credential_process = login --json\n";
  EXPECT_EQ(machine.provider<CredentialProcess>().command, (std::vector<std::string>{"login", "--json"}));
  machine.credentials = "[default]\naws_access_key_id = file\naws_secret_access_key = s\n";
  EXPECT_EQ(machine.provider<Credentials>(), (Credentials{"file", "s", ""}));
  machine.config += "web_identity_token_file = /jwt\nrole_arn = arn\nregion = eu-west-1\n";
  EXPECT_EQ(machine.provider<WebIdentity>(),
            (WebIdentity{"https://sts.eu-west-1.amazonaws.com", "/jwt", "arn"}));
  machine.environment["AWS_ACCESS_KEY_ID"] = "environment";
  machine.environment["AWS_SECRET_ACCESS_KEY"] = "s";
  EXPECT_EQ(machine.provider<Credentials>().key, "environment");
}

TEST(S3CredentialSource, UnsupportedProfilesAreNotSkipped) {
  const std::pair<std::string, std::string> cases[] = {
      {"sso_session = a\nsso_account_id = 1\n", "SSO"},
      {"sso_start_url = a\n", "SSO"},
      {"login_session = a\n", "login_session"},
      {"role_arn = a\nsource_profile = b\n", "role_arn with source_profile"},
      {"role_arn = a\ncredential_source = b\n", "role_arn with credential_source"}};
  for (const auto& [keys, name] : cases) {
    Machine machine{{{"TROUPE_S3_INSTANCE_ROLE", "1"}}, "[default]\n" + keys};
    EXPECT_TRUE(fails_with(machine.source(), name));
    EXPECT_TRUE(fails_with(machine.source(),
                           "credential_process = aws configure export-credentials --format process"));
  }
}

TEST(S3CredentialSource, IncompleteSourcesAreNotSkipped) {
  EXPECT_TRUE(
      fails_with(Machine{{{"AWS_ACCESS_KEY_ID", "k"}}}.source(), "AWS_SECRET_ACCESS_KEY must be set"));
  EXPECT_TRUE(fails_with(Machine{{{"AWS_WEB_IDENTITY_TOKEN_FILE", "/jwt"}}}.source(), "so AWS_ROLE_ARN"));
  EXPECT_TRUE(fails_with(Machine{{}, "[default]\ncredential_process = a 's3cret\n"}.source(), "quote"));
  EXPECT_TRUE(fails_with(
      Machine{{{"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s3cret\r"}}}.source(), "line breaks"));
}

TEST(S3CredentialSource, PlainHttpIsOnlyForLocalContainerEndpoints) {
  auto source = [](const char* url) {
    return Machine{{{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}}.source();
  };
  for (const char* url :
       {"http://localhost/c", "http://[::1]:9/c", "http://169.254.170.23/c", "https://a.test/c"})
    EXPECT_TRUE(source(url)) << url;
  for (const char* url :
       {"http://a.test/s3cret", "http://127.0.0.1.a.test/c", "http://localhost:s3cret@a.test/"})
    EXPECT_TRUE(fails_with(source(url), "AWS_CONTAINER_CREDENTIALS_FULL_URI must be")) << url;
}

TEST(S3CredentialSource, TheInstanceRoleNeedsAnUnambiguousOptIn) {
  EXPECT_TRUE(fails_with(Machine{{{"TROUPE_S3_INSTANCE_ROLE", "0"}}}.source(), "no credentials"));
  EXPECT_TRUE(
      fails_with(Machine{{{"TROUPE_S3_INSTANCE_ROLE", "yes"}}}.source(), "must be 0 or 1, got \"yes\""));
  Machine machine{{{"TROUPE_S3_INSTANCE_ROLE", "1"}, {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv6"}}};
  EXPECT_EQ(machine.provider<InstanceRole>().endpoint, "http://[fd00:ec2::254]");
  machine.environment["AWS_EC2_METADATA_DISABLED"] = "True";
  EXPECT_TRUE(fails_with(machine.source(), "AWS_EC2_METADATA_DISABLED"));
}

TEST(S3Credentials, DocumentsAreValidated) {
  auto parse_output = [](const std::string& fields) {
    return parse_process_credentials(R"({"AccessKeyId": "k", "SecretAccessKey": "s3cret")" + fields, "it");
  };
  EXPECT_EQ(*parse_output(R"(, "Version": 1, "SessionToken": null})"), (Credentials{"k", "s3cret", ""}));
  EXPECT_EQ(parse_output(R"(, "Version": 1, "Expiration": "1970-01-01T00:01:00Z"})")->expiration, 60);
  EXPECT_TRUE(fails_with(parse_output(""), "not a JSON object"));
  EXPECT_TRUE(fails_with(parse_output(R"(, "Version": 2})"), "Version \"2\"; it must be 1"));
  EXPECT_TRUE(fails_with(parse_output(R"(, "Version": 1, "Expiration": "soon"})"), "Expiration \"soon\""));
  EXPECT_TRUE(fails_with(parse_output(R"(, "Version": 1, "SessionToken": "s3cret\n"})"), "SessionToken"));
  EXPECT_TRUE(fails_with(parse_role_credentials(R"({"AccessKeyId": "k"})", "it"), "no SecretAccessKey"));
}

TEST(S3Values, TimestampsHonorTheirZone) {
  for (const char* text : {"1970-01-02T00:00:00Z", "1970-01-02T00:00:00", "1970-01-02T01:30:00.123456+01:30",
                           "1970-01-01 19:00:00-0500", "1970-01-02T00:00:00UTC"})
    EXPECT_EQ(parse_timestamp(text), 86400) << text;
  for (const char* text : {"", "1970-01-02", "1970-01-02T00:00:00 later"})
    EXPECT_FALSE(parse_timestamp(text)) << text;
}

TEST(S3Values, CommandsAreSplitLikeAShellDoes) {
  EXPECT_EQ(split_command(R"( "/a b/c"  d\ e '' 'f\g' "h\"\i"$j )"),
            (std::vector<std::string>{"/a b/c", "d e", "", "f\\g", "h\"\\i$j"}));
  EXPECT_FALSE(split_command("a\\"));
}

}  // namespace
}  // namespace troupe::s3
