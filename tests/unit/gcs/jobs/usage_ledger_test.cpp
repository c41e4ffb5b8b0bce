#include "gcs/jobs/usage_ledger.h"

#include <gtest/gtest.h>

#include <random>

namespace troupe::gcs {
namespace {

constexpr Time kOneDay = 86'400'000;

double gpu_seconds(const UsageLedger& ledger, UsagePeriod period) {
  double sum = 0;
  for (const JobUsage& row : ledger.report(period, {}).rows) sum += row.gpu_seconds;
  return sum;
}

// Each interval has one GPU, so its GPU time in a period is the length of their overlap.
TEST(UsageLedger, ReportsEqualTheOverlapsAlsoAfterOldPagesWereSummedUp) {
  std::mt19937_64 random(1);
  UsageLedger ledger(4);
  std::map<std::uint64_t, std::vector<UsageInterval>> stored;
  std::vector<UsageInterval> all;
  for (Time end = 10 * kOneDay; all.size() < 2000; end += static_cast<Time>(random() % (kOneDay / 10))) {
    Time start = end - static_cast<Time>(random() % (3 * kOneDay));
    all.push_back({start, end, {"user" + std::to_string(random() % 3), "q", 1, 0, (end - start) / 1000.0}});
    for (std::uint64_t page : ledger.add(all.back())) stored[page] = ledger.page(page);
  }
  UsageLedger restored;
  for (const auto& [page, intervals] : stored)
    if (!intervals.empty()) restored.restore(page, intervals);
  Time exact_since = restored.report({}, {}).exact_since;
  ASSERT_GT(exact_since, 50 * kOneDay);
  for (int i = 0; i < 200; ++i) {
    auto any_time = [&] {
      auto time = static_cast<Time>(random() % (120 * kOneDay));
      return time < exact_since ? time - time % kOneDay : time;
    };
    auto [since, until] = std::minmax({any_time(), any_time()});
    double expected = 0;
    for (const UsageInterval& one : all)
      expected +=
          static_cast<double>(std::max<Time>(std::min(one.end, until) - std::max(one.start, since), 0)) /
          1000;
    EXPECT_NEAR(gpu_seconds(restored, {since, until}), expected, 1e-3);
  }
  std::uint64_t count = 0;
  for (const JobUsage& row : restored.report({}, {}).rows) count += row.attempts;
  EXPECT_EQ(count, all.size());
}

}  // namespace
}  // namespace troupe::gcs
