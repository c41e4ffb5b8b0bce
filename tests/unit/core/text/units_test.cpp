#include "core/text/units.h"

#include <gtest/gtest.h>

#include <utility>

namespace troupe::text {
namespace {

TEST(Units, ParsesDurations) {
  const std::pair<const char*, double> cases[] = {{"90", 90},
                                                  {"0", 0},
                                                  {"0.5", 0.5},
                                                  {"1e-3", 0.001},
                                                  {"500us", 0.0005},
                                                  {"250ms", 0.25},
                                                  {"90s", 90},
                                                  {"5m", 300},
                                                  {"5min", 300},
                                                  {"2H", 7200},
                                                  {"1.5d", 129600},
                                                  {"1h30m", 5400},
                                                  {" 1 h 30 min ", 5400},
                                                  {"1m30", 90},
                                                  {"2 days", 172800},
                                                  {"30:00", 1800},
                                                  {"90:00", 5400},
                                                  {"01:30:00", 5400},
                                                  {"48:00:00", 172800},
                                                  {"1-12", 129600},
                                                  {"1-12:30", 131400},
                                                  {"1-12:30:15", 131415}};
  for (const auto& [input, seconds] : cases) {
    Result<double> parsed = try_parse_seconds(input);
    ASSERT_TRUE(parsed) << parsed.error().message;
    EXPECT_DOUBLE_EQ(*parsed, seconds) << input;
  }
}

TEST(Units, RejectsInvalidDurationsAndQuotesThem) {
  for (std::string input :
       {"",      " ",     "h",    "-1",      "-0",  "1h-30m", "1x", "nan",   "inf",   "1e30", "1,5h",
        "1 000", "1.2.3", "1:60", "1:2:3:4", ":30", "1:",     "1-", "-1:00", "1-2-3", "1:30h"}) {
    Result<double> parsed = try_parse_seconds(input);
    ASSERT_FALSE(parsed) << input;
    EXPECT_NE(parsed.error().message.find("got \"" + input + "\""), std::string::npos);
  }
}

TEST(Units, ParsesSizes) {
  const std::pair<const char*, std::int64_t> cases[] = {
      {"100", 100},         {"100B", 100},          {"1e9", 1'000'000'000},    {"1.5K", 1536},
      {"512m", 512 << 20},  {"8G", 8LL << 30},      {"8Gi", 8LL << 30},        {"8GiB", 8LL << 30},
      {"8 gib", 8LL << 30}, {"8gb", 8'000'000'000}, {"2TB", 2'000'000'000'000}};
  for (const auto& [input, bytes] : cases) {
    Result<std::int64_t> parsed = try_parse_size(input);
    ASSERT_TRUE(parsed) << parsed.error().message;
    EXPECT_EQ(*parsed, bytes) << input;
  }
  for (const char* input :
       {"", "GiB", "-1", "1x", "1GiBs", "nan", "inf", "1e30", "99999999TiB", "8,5G", "8 000"})
    EXPECT_FALSE(try_parse_size(input)) << input;
}

TEST(Units, FormatsValuesThatParseBack) {
  EXPECT_EQ(format_size(512), "512B");
  EXPECT_EQ(format_size(3 << 29), "1.5GiB");
  EXPECT_EQ(format_size(100 << 20), "100MiB");
  EXPECT_EQ(format_size((1 << 20) - 1), "1.0MiB");
  EXPECT_EQ(format_size((100 << 20) - 1), "100MiB");
  EXPECT_EQ(format_duration(-1), "0s");
  EXPECT_EQ(format_duration(192.9), "3m12s");
  EXPECT_EQ(format_duration(7500), "2h05m");
  EXPECT_EQ(format_limit(std::chrono::milliseconds(250)), "0.25s");
  EXPECT_EQ(format_limit(std::chrono::milliseconds(192'900)), "3m12s");
  EXPECT_EQ(*try_parse_seconds(format_duration(273600)), 273600);
  EXPECT_EQ(*try_parse_size(format_size(3 << 29)), 3 << 29);
}

}  // namespace
}  // namespace troupe::text
