#include <gmock/gmock.h>

#include <cmath>

#include "core/telemetry/metric_table.h"
#include "core/telemetry/series.h"
#include "core/telemetry/spans.h"
#include "core/telemetry/text.h"

namespace troupe::telemetry {
namespace {

using testing::HasSubstr;

TEST(Metrics, CountersOutliveTheirProcessesAndGaugesDoNot) {
  MetricTable table;
  for (std::uint64_t source : {1, 2, 2}) {
    table.add({Kind::counter, "c_total", "", "", 5}, source);
    table.add({Kind::gauge, "g", "", "", 5}, source);
  }
  EXPECT_THAT(table.text(), HasSubstr("\ng 10\n"));
  EXPECT_FALSE(table.add({Kind::counter, "g", "a=\"b\"", "", 1}));
  table.forget(1);
  table.add({Kind::gauge, "g", "", "", NAN}, 2);
  table.forget(2);
  EXPECT_EQ(table.text(), "# HELP c_total c_total\n# TYPE c_total counter\nc_total 15\n");
  EXPECT_TRUE(table.add({Kind::histogram, "h", "", "", 0, {}, {0}}));
  EXPECT_FALSE(table.add({Kind::gauge, "h_count", "", "", 1}));
}

TEST(Metrics, InvalidMetricsAreRejectedAndTheirNumberIsBounded) {
  for (const char* name : {"", "1st", "a-b", "größe"})
    EXPECT_FALSE(find_series(Kind::gauge, name, "")) << name;
  EXPECT_FALSE(find_series(Kind::gauge, "g", "", {{"a", "1"}, {"a", "2"}}));
  EXPECT_FALSE(find_series(Kind::histogram, "h", "", {}, {2, 1}));
  for (std::size_t i = 0; i < kMaxSeries + 3; ++i)
    (*find_series(Kind::histogram, "h", "", {{"n", std::to_string(i)}}, {1}))->observe(1);
  EXPECT_FALSE(find_series(Kind::gauge, "h", ""));
  EXPECT_THAT(own_metrics(), HasSubstr("h_bucket{n=\"0\",le=\"1\"} 1\n"));
  EXPECT_THAT(own_metrics(), HasSubstr("\ntroupe_series_refused_total 3\n"));
}

TEST(Metrics, ArbitraryBytesBecomeValidText) {
  EXPECT_EQ(quote_label("a\"\\\n\t€\xc0\x80\xed\xa0\x80"), "\"a\\\"\\\\\\n €" + std::string(5, '?') + '"');
  EXPECT_EQ(quote_label("aä", 2), "\"a?\"");
}

TEST(Metrics, FewWeightedSamplesRepresentAllEvents) {
  Sampler sampler;
  std::uint32_t chosen = 0, weight = 0;
  for (int i = 0; i < 1'000'000; ++i) {
    std::uint32_t times = sampler.next();
    chosen += times > 0 ? 1 : 0;
    weight += times;
  }
  EXPECT_LT(chosen, 1500U);
  EXPECT_NEAR(weight, 1'000'000, Sampler::kStride);
  Sampler::next_round();
  EXPECT_EQ(sampler.next(), 1U);
  for (int round = 0; round < 100; ++round, Sampler::next_round())
    for (int i = 0; i < 1000; ++i) weight += sampler.next();
  EXPECT_NEAR(weight, 1'100'000, Sampler::kStride);
}

}  // namespace
}  // namespace troupe::telemetry
