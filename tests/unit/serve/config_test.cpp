#include "actors/serve/deployment/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

DeploymentConfig plan_with(const std::string& lines) { return read_config("model: m\n" + lines, "m.yaml"); }

TEST(DeploymentConfig, ReadsTheEnvironmentAndTheLimits) {
  Deployment read =
      plan_with("env: {A: 007, B: ''}\nload_timeout: 1h\ntimeout: 20m\nrollback: {min_errors: 9}").deployment;
  EXPECT_EQ(read.env, (std::map<std::string, std::string>{{"A", "007"}, {"B", ""}}));
  EXPECT_EQ(read.load_timeout_ms, 3'600'000);
  EXPECT_EQ(read.warmup_timeout_ms, read.timeout_ms);
  EXPECT_EQ(read.rollback.min_errors, 9u);
  EXPECT_EQ(read.requirements, "requirements.txt");
  read = plan_with("requirements: false\nwarmup: false\nrollback: false").deployment;
  EXPECT_EQ(read.requirements, "");
  EXPECT_FALSE(read.warms_up || read.rollback.is_enabled);
}

TEST(DeploymentConfig, ErrorsNameTheInvalidKey) {
  const std::pair<const char*, const char*> cases[] = {
      {"env: {A: [1]}", "A must be a string or a number"},
      {"env: {A=1}", "env must have the form {NAME: value}"},
      {"env: [A=1]", "env"},
      {"memory: 512", "add a unit"},
      {"load_timeout: 0s", "load_timeout must be at least 1ms"},
      {"hang_timeout: 1s", "hang_timeout must be at least timeout"},
      {"replay: yes", "replay must be one of"},
      {"rollback: {error_rate_increase: 5}", "error_rate_increase must be at least 0 and below 1, got 5"},
      {"warmup: absent.json", "absent.json (No such file"},
      {"warmup: [{input: 1}]", "warmup request 1 is invalid: a request must have the key inputs"},
      {"warmup: {inputs: [{name: x}]}", "input 'x' has no datatype"},
  };
  for (const auto& [lines, message] : cases) {
    const char* text = lines;
    EXPECT_THAT([&] { plan_with(text); },
                ::testing::ThrowsMessage<InvalidArgument>(::testing::HasSubstr(message)))
        << lines;
  }
}

}  // namespace
}  // namespace troupe::serve
