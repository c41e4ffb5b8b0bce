#include "actors/sweep/space/distribution.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>

#include "actors/sweep/search/random.h"

namespace troupe::sweep {
namespace {

using Kind = Distribution::Kind;

double mean_of(const Distribution& of) {
  constexpr int kPoints = 20'000;
  double sum = 0;
  for (int i = 0; i < kPoints; ++i) {
    Value value = of.value((i + 0.5) / kPoints);
    sum += std::holds_alternative<double>(value) ? std::get<double>(value)
                                                 : static_cast<double>(std::get<std::int64_t>(value));
  }
  return sum / kPoints;
}

TEST(Distribution, MeansMatchTheFormulas) {
  Distribution of;
  of.kind = Kind::uniform, of.low = 2, of.high = 6;
  EXPECT_NEAR(mean_of(of), 4, 1e-3);
  of.kind = Kind::log_uniform, of.low = 0, of.high = 1;  // (e - 1) / 1
  EXPECT_NEAR(mean_of(of), std::exp(1) - 1, 1e-3);
  of.kind = Kind::inv_log_uniform;  // 1 - 1/e
  EXPECT_NEAR(mean_of(of), 1 - std::exp(-1), 1e-3);
  of.kind = Kind::normal, of.low = 3, of.high = 2;
  EXPECT_NEAR(mean_of(of), 3, 1e-3);
  of.kind = Kind::log_normal, of.low = 0, of.high = 0.5;
  EXPECT_NEAR(mean_of(of), std::exp(0.125), 1e-3);
  of.kind = Kind::beta, of.low = 2, of.high = 3;
  EXPECT_NEAR(mean_of(of), 0.4, 1e-3);
  of.kind = Kind::int_uniform, of.low = 1, of.high = 4;
  EXPECT_NEAR(mean_of(of), 2.5, 1e-3);
}

TEST(Distribution, SamplingFollowsTheProbabilities) {
  Distribution of;
  of.kind = Kind::categorical;
  of.values = {std::string("a"), std::string("b"), std::string("c")};
  of.probabilities = {0.7, 0.0, 0.3};
  std::map<std::string, int> seen;
  Random random(1);
  for (int i = 0; i < 10'000; ++i) ++seen[std::get<std::string>(of.value(of.settle(random.uniform(), true)))];
  EXPECT_NEAR(seen["a"], 7000, 200);
  EXPECT_EQ(seen["b"], 0);
  EXPECT_EQ(std::get<std::string>(of.value(of.settle(0.5, false))), "b");
}

TEST(Distribution, RoundedValuesHaveShortDecimalForms) {
  Distribution of;
  of.kind = Kind::uniform, of.low = 0, of.high = 1, of.q = 0.1;
  EXPECT_EQ(show(of.value(0.3)), "0.3");
  of.q = 5, of.high = 100;
  EXPECT_EQ(show(of.value(0.31)), "30");
}

TEST(Distribution, EndsOfTheIntervalAreFinite) {
  for (Kind kind : {Kind::normal, Kind::log_normal, Kind::beta}) {
    Distribution of;
    of.kind = kind, of.low = 1, of.high = 1;
    EXPECT_TRUE(std::isfinite(std::get<double>(of.value(0))));
    EXPECT_TRUE(std::isfinite(std::get<double>(of.value(std::nextafter(1.0, 0.0)))));
  }
}

TEST(Distribution, TailsOfBetaAreComputed) {
  Distribution beta;
  beta.kind = Kind::beta;
  for (double a : {0.1, 0.5, 1.0, 2.0, 5.0, 100.0}) {
    for (double b : {0.1, 0.5, 1.0, 2.0, 5.0, 100.0}) {
      beta.low = a;
      beta.high = b;
      for (int exponent = 1; exponent <= 53; ++exponent) {
        double tail = std::ldexp(1, -exponent);
        EXPECT_LE(std::get<double>(beta.value(tail)), std::get<double>(beta.value(1 - tail)));
      }
    }
  }
  // The expected values are from scipy.special.betaincinv.
  beta.low = 3.6300502774608021;
  beta.high = 0.92397027841558133;
  EXPECT_NEAR(std::get<double>(beta.value(1.2731763588503148e-17)), 2.31443033975e-05, 1e-14);
  EXPECT_EQ(beta.locate(0.0), 0.0);
  beta.low = 2;
  beta.high = 0.5;
  EXPECT_NEAR(std::get<double>(beta.value(1 - 0x1p-16)), 0.9999999998965197, 1e-15);
  EXPECT_NEAR(std::get<double>(beta.value(1 - 0x1p-40)), 1, 1e-15);
}

}  // namespace
}  // namespace troupe::sweep
