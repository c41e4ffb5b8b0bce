#include "actors/serve/registry/triton_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "troupe/errors.h"

namespace troupe::serve {
namespace {

std::string config_error(const std::string& text) try {
  std::vector<std::string> skipped;
  return read_triton_config(text, "config.pbtxt", skipped).dump();
} catch (const InvalidArgument& invalid) {
  return invalid.error().message;
}

TEST(TritonConfig, AllSpellingsOfAFieldAgree) {
  std::vector<std::string> skipped;
  nlohmann::json config = read_triton_config(
      "\xef\xbb\xbf# comment\r\nname: 'a' \"\\x62\\n\"; input [{dims: [1, -1]}, <dims: 2 dims: 3>], input: "
      "{optional: true}\n"
      "parameters {key: 'k' value {string_value: '#'}} optimization {graph {level: 1}}",
      "config.pbtxt", skipped);
  EXPECT_EQ(config["name"], "ab\n");
  EXPECT_EQ(config["input"].dump(), R"([{"dims":[1,-1]},{"dims":[2,3]},{"optional":true}])");
  EXPECT_EQ(config["parameters"].dump(), R"({"k":{"string_value":"#"}})");
  EXPECT_THAT(skipped, testing::ElementsAre("optimization"));
}

TEST(TritonConfig, ErrorsNameTheFieldOrTheLine) {
  EXPECT_EQ(config_error("sequence_batching {}"), "config.pbtxt: sequence_batching is not supported");
  EXPECT_EQ(config_error("input {dim: 1}"), "config.pbtxt: input.dim is not supported");
  EXPECT_EQ(config_error("name: 'a' name: 'b'"), "config.pbtxt: name must have one value, got 2");
  EXPECT_THAT(config_error("max_batch_size: 1.5"), testing::HasSubstr("must be an integer"));
  EXPECT_EQ(config_error("\ninput {"),
            "config.pbtxt:2: expected the name of a field or '}', got the end of the file");
  EXPECT_THAT(config_error("name: 'a\n'"), testing::HasSubstr(":1: expected the end of the string"));
}

}  // namespace
}  // namespace troupe::serve
