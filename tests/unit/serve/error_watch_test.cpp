#include "actors/serve/deployment/error_watch.h"

#include <gtest/gtest.h>

#include <random>

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

const ErrorWatch::Time kSwitch{};

TEST(ErrorWatch, AVersionThatFailsEveryRequestIsNoticedAtTheMinimum) {
  ErrorWatch watch({}, {1000, 0}, {20, 3}, kSwitch);
  EXPECT_EQ(watch.update({20, 7}, kSwitch), "");
  EXPECT_EQ(watch.update({20, 8}, kSwitch),
            "failed 5 of 5 requests after the update; the error rate was 0.0% before it");
}

TEST(ErrorWatch, OnlyAnIncreasedErrorRateIsDetected) {
  for (double rate : {0.2, 0.4}) {
    int rollbacks = 0;
    for (unsigned seed = 0; seed < 200; ++seed) {
      std::mt19937 random(seed);
      ErrorWatch watch({}, {800, 200}, {}, kSwitch);
      ErrorCounts counts;
      while (counts.successes < 1000 && watch.update(counts, kSwitch).empty())
        ++(std::bernoulli_distribution(rate)(random) ? counts.errors : counts.successes);
      rollbacks += counts.successes < 1000 ? 1 : 0;
    }
    EXPECT_NEAR(rollbacks, rate == 0.2 ? 0 : 200, 2) << rate;
  }
}

TEST(ErrorWatch, FinishesOnlyAfterTheWindowAndEnoughRequests) {
  ErrorWatch quiet({}, {}, {}, kSwitch);
  EXPECT_NE(quiet.update({0, 5}, kSwitch + 12h), "");
  EXPECT_EQ(quiet.update({0, 5}, kSwitch + 25h), "");
  ErrorWatch busy({}, {}, {}, kSwitch);
  EXPECT_EQ(busy.update({100, 0}, kSwitch + 6min), "");
  EXPECT_EQ(busy.update({100, 1000}, kSwitch + 7min), "");
  EXPECT_EQ(ErrorWatch({.is_enabled = false}, {}, {}, kSwitch).update({0, 1000}, kSwitch), "");
}

}  // namespace
}  // namespace troupe::serve
