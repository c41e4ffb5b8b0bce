#include <gtest/gtest.h>

#include "actors/serve/openai/event_relay.h"
#include "actors/serve/openai/json_object.h"

namespace troupe::serve {
namespace {

TEST(JsonObject, KeepsTheBytesOfOtherFields) {
  auto object = JsonObject::parse(R"( {"a": [1e999, {"model": "}\\"}], "model" : "x\"", "b":-0.10} )");
  ASSERT_TRUE(object);
  EXPECT_EQ(object->get("model"), R"("x\"")");
  object->set("model", "null");
  object->set("c", "7");
  EXPECT_FALSE(object->has("model"));
  EXPECT_EQ(object->get_count("c"), 7U);
  EXPECT_FALSE(object->get_count("b"));
  EXPECT_EQ(object->dump(), R"({"a":[1e999, {"model": "}\\"}],"model":null,"b":-0.10,"c":7})");
}

TEST(JsonObject, RejectsEveryTruncation) {
  const std::string text = R"({"a":"\\\"}","b":{"c":[{}]},"d":12})";
  EXPECT_TRUE(JsonObject::parse(text));
  for (std::size_t size = 0; size < text.size(); ++size)
    EXPECT_FALSE(JsonObject::parse(text.substr(0, size))) << size;
  for (const char* wrong : {"[]", "{}x", R"({"a":})", R"({"a":1,})", R"({a:1})", R"({"a" 1})"})
    EXPECT_FALSE(JsonObject::parse(wrong)) << wrong;
}

constexpr std::string_view kRoleEvent = R"({"choices":[{"delta":{"role":"assistant","content":""}}])";
constexpr std::string_view kTokenEvent =
    R"({"choices":[{"delta":{"content":"\"finish_reason\":\"x\""},"finish_reason":null}])";
constexpr std::string_view kLastEvent = R"({"choices":[{"delta":{},"finish_reason": "stop"}])";

std::string event_of(std::string_view fields, std::string_view ending) {
  return "data: " + std::string(fields) + std::string(ending);
}

TEST(EventRelay, GivesTheSameEventsForAnyDivisionOfTheBytes) {
  std::string input = ": keep-alive\r\n\r\n";
  std::string expected;
  for (std::string_view fields : {kRoleEvent, kTokenEvent, kTokenEvent, kLastEvent}) {
    input += event_of(fields, "}\r\n\r\n");
    expected += event_of(fields, ",\"model\":\"chat\"}\n\n");
  }
  input +=
      "data:{\"choices\":[],\ndata:\"usage\":{\"prompt_tokens\":5,\"completion_tokens\":2}}\n\ndata: "
      "[DONE]\n\n";
  for (std::size_t step = 1; step <= input.size(); ++step) {
    EventRelay relay("chat", false);
    std::string output;
    for (std::size_t at = 0; at < input.size(); at += step) {
      relay.feed(std::string_view(input).substr(at, step));
      output += relay.take();
    }
    ASSERT_EQ(output, expected) << step;
    ASSERT_TRUE(relay.is_done() && !relay.error());
    ASSERT_EQ(relay.token_events(), 2U);
    ASSERT_EQ(relay.usage().value_or(TokenUsage()).prompt, 5U);
  }
}

TEST(EventRelay, HoldsTheRoleBackUntilTheFirstToken) {
  EventRelay relay("chat", false);
  relay.feed(event_of(kRoleEvent, "}\n\n"));
  EXPECT_EQ(relay.take(), "");
  relay.feed(event_of(kTokenEvent, "}\n\n"));
  EXPECT_TRUE(relay.take().starts_with(event_of(kRoleEvent, "")));
  EXPECT_FALSE(relay.has_finished());
}

TEST(EngineError, HasOneFormForAllEngines) {
  for (const char* body :
       {R"({"error":{"message":"too long","code":400}})", R"({"error":"too long"})",
        R"({"object":"error","message":"too long"})", R"({"detail":"too long"})", "too long"}) {
    EXPECT_EQ(read_engine_error(400, body).to_json(),
              R"({"error":{"message":"too long","type":"invalid_request_error","param":null,"code":null}})");
  }
  EXPECT_EQ(read_engine_error(0, R"({"error":{"message":"","code":400}})").status, 400);
  EXPECT_EQ(read_engine_error(0, R"({"error":"out of memory"})").status, 500);
  EXPECT_EQ(read_engine_error(307, "").status, 502);
}

}  // namespace
}  // namespace troupe::serve
