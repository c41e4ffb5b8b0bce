#include "actors/serve/scheduler/batch_audit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "actors/serve/protocol/values.h"

namespace troupe::serve {
namespace {

using testing::HasSubstr;

Values row_of(std::vector<float> numbers, DType dtype = DType::f32) {
  Tensor tensor = Tensor::empty(DType::f32, {1, std::ssize(numbers)});
  std::ranges::copy(numbers, tensor.span<float>().begin());
  return {{"y", {1, std::ssize(numbers)}, tensor.to(dtype), {}}};
}

Values text_of(const std::string& text) { return {{"y", {1}, {}, {text}}}; }

TEST(BatchAudit, ToleratesOnlyRounding) {
  EXPECT_EQ(describe_difference(row_of({100, 0, NAN}), row_of({100.001F, 1e-5F, NAN})), "");
  EXPECT_THAT(describe_difference(row_of({1e6, 0.1F}), row_of({1e6, 0.2F})), HasSubstr("other values"));
  EXPECT_THAT(describe_difference(row_of({10000}, DType::i64), row_of({10001}, DType::i64)),
              HasSubstr("other values"));
  EXPECT_EQ(describe_difference(row_of({1}), row_of({1, 0})),
            "an output is 'y' FP32 [1,1] alone, but 'y' FP32 [1,2] in a batch");
  EXPECT_THAT(describe_difference(row_of({1}), row_of({1}, DType::f64)), HasSubstr("FP64"));
  EXPECT_EQ(describe_difference(text_of(R"({"a":0.99999994})"), text_of(R"({"a":1.0})")), "");
  for (const char* other : {"id 10001", "id 1000", "id 100000", "ID 10000", "id 10000 "})
    EXPECT_NE(describe_difference(text_of("id 10000"), text_of(other)), "") << other;
}

TEST(BatchAudit, ChecksWholeBatchesUntilDifferentRequestsHaveAgreed) {
  BatchAudit audit;
  Values first = row_of({1});
  Values second = row_of({2});
  auto count_checks = [&](const std::vector<const Values*>& batch) {
    std::size_t checks = 0;
    for (int i = 0; i < 64; ++i) {
      std::size_t chosen = audit.choose(1, batch).size();
      if (chosen == batch.size()) audit.confirm(1, batch);
      checks += chosen;
    }
    return checks;
  };
  EXPECT_EQ(count_checks({&first, &first}), 2U + 2U);
  EXPECT_EQ(count_checks({&first, &second}), 8U * 2U + 2U);
  EXPECT_EQ(audit.choose(2, {&first, &second}).size(), 2U);
}

TEST(BatchAudit, ChecksTheExtremesOfABatchWithNewMagnitudes) {
  BatchAudit audit;
  Values one = row_of({1, 0});
  Values two = row_of({-2, 1});
  for (int i = 0; i < 8; ++i) audit.confirm(1, {&one, &two});
  EXPECT_THAT(audit.choose(1, {&two, &one, &two}), testing::IsEmpty());
  for (float rare : {200.0F, NAN}) {
    Values other = row_of({0, rare});
    EXPECT_THAT(audit.choose(1, {&two, &other, &one}), testing::ElementsAre(1, 2));
    audit.confirm(1, {&two, &other, &one});
    EXPECT_THAT(audit.choose(1, {&other, &one}), testing::IsEmpty());
  }
}

TEST(BatchAudit, NoticesShapesThatDependOnValues) {
  BatchAudit audit;
  EXPECT_EQ(audit.check_form(1, row_of({1})), "");
  EXPECT_EQ(audit.check_form(2, row_of({1, 2})), "");
  EXPECT_THAT(audit.check_form(1, row_of({1, 2})), HasSubstr("[-1,1] for some values"));
  EXPECT_THAT(describe_missing_rows(row_of({1}), 2), HasSubstr("one row for each input row"));
}

TEST(BatchAudit, GeneratesRequestsThatFitTheSignature) {
  Signature signature{{{"x", "INT64", {-1, -1}}, {"text", "BYTES", {-1}}}, {}, true};
  for (const Values& request : generate_requests(signature)) {
    ASSERT_EQ(request.size(), 3U);
    EXPECT_TRUE(fits(request[0].shape, {std::ssize(request[1].texts), -1}));
  }
  EXPECT_EQ(generate_requests(signature).size(), 4U);
  EXPECT_TRUE(generate_requests({{{"x", "FP32", {3}}}, {}}).empty());
}

}  // namespace
}  // namespace troupe::serve
