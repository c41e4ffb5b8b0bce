#include "actors/serve/protocol/infer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <cstring>

#include "troupe/http.h"

namespace troupe::serve {
namespace {

using ::testing::HasSubstr;

const Signature kSimple{{{"a", "FP32", {-1, 2}}, {"b", "INT32", {-1}}}, {{"sum", "FP32", {-1}}}};

InferRequest read(std::string body, const std::string& header = "") {
  body.reserve(body.size() + kHttpPadding);
  InferRequest out = read_infer(body, header, kSimple);
  match(out, kSimple, "simple");
  return out;
}

std::string why(const std::string& body, const std::string& header = "") {
  try {
    (void)read(body, header);
  } catch (const BadRequest& wrong) {
    return wrong.what();
  }
  return "accepted";
}

const std::string kB = R"({"name":"b","datatype":"INT32","shape":[1],"data":[7]})";

std::string with_a(const std::string& rest) {
  return R"({"inputs":[)" + kB + R"(,{"name":"a",)" + rest + "}]}";
}

TEST(InferProtocol, ReadsFlatAndNestedData) {
  for (const char* data : {"[1,2.5]", "[[1,2.5]]", "[[1],[2.5]]"}) {
    auto request = read(with_a(R"("datatype":"FP32","shape":[1,2],"data":)" + std::string(data)));
    EXPECT_EQ(request.inputs[0].name, "a");  // in the order of the signature
    auto numbers = request.inputs[0].numbers.span<const float>();
    EXPECT_EQ(numbers[0], 1);
    EXPECT_EQ(numbers[1], 2.5F);
    EXPECT_EQ(request.inputs[1].numbers.span<const std::int32_t>()[0], 7);
  }
}

TEST(InferProtocol, NestedListsMustMatchTheShape) {
  auto three = [](const std::string& data) {
    return why(R"({"inputs":[{"name":"b","datatype":"INT32","shape":[3],"data":[7,8,9]},)"
               R"({"name":"a","datatype":"FP32","shape":[3,2],"data":)" +
               data + "}]}");
  };
  for (const char* data : {"[1,2,3,4,5,6]", "[[1,2,3,4,5,6]]", "[[1,2],[3,4],[5,6]]"})
    EXPECT_EQ(three(data), "accepted");
  for (const char* data : {"[[1,3,5],[2,4,6]]", "[[1,2],[3,4,5],[6]]"})
    EXPECT_THAT(three(data), HasSubstr("a row of 3 values, but its shape [3,2] requires 2"));
}

TEST(InferProtocol, ReadsBinaryTensorsBesideJson) {
  std::string json = R"({"id":"x","parameters":{"binary_data_output":true},"inputs":[)" + kB +
                     R"(,{"name":"a","datatype":"FP32","shape":[1,2],"parameters":{"binary_data_size":8}}]})";
  float numbers[] = {3, 4};
  std::string body = json + std::string(reinterpret_cast<const char*>(numbers), sizeof numbers);
  auto request = read(body, std::to_string(json.size()));
  EXPECT_EQ(request.inputs[0].numbers.span<const float>()[1], 4);
  EXPECT_TRUE(request.is_binary);
  Values outputs;
  outputs.push_back({"sum", {1}, Tensor::from(std::vector<float>{7.5F}), {}});
  auto answer = write_answer(request, outputs, "simple", 3);
  ASSERT_TRUE(answer.header);
  EXPECT_EQ(
      answer.body.substr(0, *answer.header),
      R"({"model_name":"simple","model_version":"3","id":"x","outputs":[{"name":"sum","datatype":"FP32",)"
      R"("shape":[1],"parameters":{"binary_data_size":4}}]})");
  float sum = 0;
  std::memcpy(&sum, answer.body.data() + *answer.header, sizeof sum);
  EXPECT_EQ(sum, 7.5F);
}

TEST(InferProtocol, ReadsMissingValuesAndInfinities) {
  auto request =
      read(R"({"id":"NaN \" Infinity","inputs":[)" + kB +
           R"(,{"name":"a","datatype":"FP32","shape":[2,2],"data":[null,NaN,Infinity,-Infinity]}]})");
  auto numbers = request.inputs[0].numbers.span<const float>();
  EXPECT_TRUE(std::isnan(numbers[0]) && std::isnan(numbers[1]));
  EXPECT_EQ(numbers[2], INFINITY);
  EXPECT_EQ(numbers[3], -INFINITY);
  EXPECT_EQ(request.id, "NaN \" Infinity");
}

TEST(InferProtocol, ErrorsNameTheProblem) {
  const std::pair<std::string, const char*> cases[] = {
      {"{", "the body is not valid JSON"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1,-1e39])"), "too large for its datatype"},
      {with_a(R"("datatype":"FP16","shape":[1,2],"data":[1,70000])"), "too large for its datatype"},
      {with_a(R"("datatype":"BOOL","shape":[1,2],"data":[1,-1])"), "does not match its datatype"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1,100000000000000000000])"), "64 bits"},
      {"[]", "must be a JSON object"},
      {"{}", "no list of inputs"},
      {R"({"inputs":[]})", "expected 2 inputs but got 0"},
      {R"({"inputs":[{}]})", "has no name"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1])"), "fewer values"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1,2,3])"), "more values"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1,"x"])"), "does not match its datatype"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"data":[1,Nan])"), "not valid JSON"},
      {with_a(R"("datatype":"INT32","shape":[1,2],"data":[1,null])"), "does not match its datatype"},
      {with_a(R"("datatype":"BYTES","shape":[1],"data":[NaN])"), "must be a string"},
      {R"({"inputs":[)" + kB + "," + kB + "]}", "'b' is given more than once"},
      {R"({"inputs":[{"name":".plain","datatype":"BYTES","shape":[0],"data":[]}]})", "is reserved"},
      {R"({"inputs":[],"parameters":{"sequence_id":7}})", "sequence_id is not supported"},
      {R"({"inputs":[],"outputs":[{"name":"sum","parameters":{"shared_memory_region":"r"}}]})",
       "shared_memory_region"},
      {with_a(R"("datatype":"FP32","shape":[1,3],"data":[1,2,3])"), "Expected [-1,2], got [1,3]"},
      {with_a(R"("datatype":"FP99","shape":[1,2],"data":[1,2])"), "not supported"},
      {with_a(R"("datatype":"INT32","shape":[1,2],"data":[1,2])"), "expected FP32"},
      {with_a(R"("datatype":"UINT8","shape":[1,2],"data":[1,256])"), "does not match its datatype"},
      {with_a(R"("datatype":"INT32","shape":[1,2],"data":[1,2.5])"), "does not match its datatype"},
      {with_a(R"("datatype":"FP32","shape":[1,-2],"data":[1,2])"), "integers >= 0"},
      {with_a(R"("datatype":"FP32","shape":[4000000000,4000000000,4000000000],"data":[1,2])"),
       "fewer values"},
      {with_a(R"("datatype":"FP32","shape":[1,2],"parameters":{"binary_data_size":8})"),
       "is 8, but only 0 bytes remain"},
      {with_a(R"("datatype":"FP32","shape":[2,2],"data":[1,2,3,4])"), "accepted"},
  };
  for (const auto& [body, wrong] : cases) EXPECT_THAT(why(body), HasSubstr(wrong)) << body;
  EXPECT_THAT(why("{}", "3"), HasSubstr("Inference-Header-Content-Length"));
  EXPECT_THAT(why("{}", "-1"), HasSubstr("Inference-Header-Content-Length"));
  EXPECT_THAT(why("{}x", "2"), HasSubstr("no list of inputs"));
}

TEST(InferProtocol, WritesClassificationsAndStrings) {
  InferRequest request;
  request.outputs = {{"scores", false, 2}, {"text", false, 0}};
  Values outputs;
  outputs.push_back({"scores", {1, 3}, Tensor::from(std::vector<float>{0.1F, 0.7F, 0.2F}, {1, 3}), {}});
  outputs.push_back({"text", {1}, {}, {"a\"\n\xc3\xbc"}});
  EXPECT_THAT(
      write_answer(request, outputs, "m", 1).body,
      HasSubstr(R"("shape":[1,2],"data":["0.700000:1","0.200000:2"]},{"name":"text","datatype":"BYTES",)"
                "\"shape\":[1],\"data\":[\"a\\\"\\n\xc3\xbc\"]}"));
}

}  // namespace
}  // namespace troupe::serve
