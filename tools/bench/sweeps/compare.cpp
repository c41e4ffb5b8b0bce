// Runs each searcher on nine known functions and prints `searcher function best` for each seed. compare.py
// adds Optuna's results. Arguments: SEEDS TRIALS [SEARCHER].
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <numbers>
#include <string>

#include "actors/sweep/search/searcher.h"

namespace {

using troupe::sweep::Dimension;
using troupe::sweep::Point;
using troupe::sweep::Searcher;
constexpr double kPi = std::numbers::pi;

double branin(const Point& x) {
  double a = x[1] - 5.1 / (4 * kPi * kPi) * x[0] * x[0] + 5 / kPi * x[0] - 6;
  return a * a + 10 * (1 - 1 / (8 * kPi)) * std::cos(x[0]) + 10;
}

template <std::size_t n>
double hartmann(const Point& x, const double (&a)[4][n], const double (&p)[4][n]) {
  const double weights[] = {1, 1.2, 3, 3.2};
  double value = 0;
  for (int i = 0; i < 4; ++i) {
    double sum = 0;
    for (std::size_t j = 0; j < n; ++j) sum += a[i][j] * (x[j] - p[i][j] * 1e-4) * (x[j] - p[i][j] * 1e-4);
    value -= weights[i] * std::exp(-sum);
  }
  return value;
}

double hartmann3(const Point& x) {
  const double a[4][3] = {{3, 10, 30}, {0.1, 10, 35}, {3, 10, 30}, {0.1, 10, 35}};
  const double p[4][3] = {{3689, 1170, 2673}, {4699, 4387, 7470}, {1091, 8732, 5547}, {381, 5743, 8828}};
  return hartmann(x, a, p);
}

double hartmann6(const Point& x) {
  const double a[4][6] = {{10, 3, 17, 3.5, 1.7, 8},
                          {0.05, 10, 17, 0.1, 8, 14},
                          {3, 3.5, 1.7, 10, 17, 8},
                          {17, 8, 0.05, 10, 0.1, 14}};
  const double p[4][6] = {{1312, 1696, 5569, 124, 8283, 5886},
                          {2329, 4135, 8307, 3736, 1004, 9991},
                          {2348, 1451, 3522, 2883, 3047, 6650},
                          {4047, 8828, 8732, 5743, 1091, 381}};
  return hartmann(x, a, p);
}

double rosenbrock(const Point& x) {
  double sum = 0;
  for (std::size_t i = 0; i + 1 < x.size(); ++i) {
    sum += 100 * std::pow(x[i + 1] - x[i] * x[i], 2) + std::pow(1 - x[i], 2);
  }
  return sum;
}

double ackley(const Point& x) {
  double squares = 0, waves = 0;
  for (double v : x) squares += v * v, waves += std::cos(2 * kPi * v);
  auto n = static_cast<double>(x.size());
  return 20 + std::numbers::e - 20 * std::exp(-0.2 * std::sqrt(squares / n)) - std::exp(waves / n);
}

double camel(const Point& x) {
  double a = x[0] * x[0], b = x[1] * x[1];
  return (4 - 2.1 * a + a * a / 3) * a + x[0] * x[1] + (4 * b - 4) * b;
}

double styblinski(const Point& x) {
  double sum = 0;
  for (double v : x) sum += v * v * v * v - 16 * v * v + 5 * v;
  return sum / 2;
}

double rastrigin(const Point& x) {
  double sum = 0;
  for (double v : x) sum += 10 + v * v - 10 * std::cos(2 * kPi * v);
  return sum;
}

double levy(const Point& x) {
  auto w = [&](std::size_t i) { return 1 + (x[i] - 1) / 4; };
  std::size_t last = x.size() - 1;
  double sum = std::pow(std::sin(kPi * w(0)), 2) +
               std::pow(w(last) - 1, 2) * (1 + std::pow(std::sin(2 * kPi * w(last)), 2));
  for (std::size_t i = 0; i < last; ++i) {
    sum += std::pow(w(i) - 1, 2) * (1 + 10 * std::pow(std::sin(kPi * w(i) + 1), 2));
  }
  return sum;
}

struct Function {
  const char* name;
  double (*value)(const Point&);
  std::vector<std::pair<double, double>> box;
};

const std::vector<Function>& functions() {
  static const std::vector<Function> all = {{"branin", branin, {{-5, 10}, {0, 15}}},
                                            {"hartmann3", hartmann3, {3, {0, 1}}},
                                            {"hartmann6", hartmann6, {6, {0, 1}}},
                                            {"rosenbrock4", rosenbrock, {4, {-5, 10}}},
                                            {"ackley5", ackley, {5, {-25, 40}}},
                                            {"camel", camel, {{-3, 3}, {-2, 2}}},
                                            {"styblinski4", styblinski, {4, {-5, 5}}},
                                            {"rastrigin4", rastrigin, {4, {-3.5, 6.5}}},
                                            {"levy4", levy, {4, {-10, 10}}}};
  return all;
}

double best_of(Searcher& searcher, const Function& function, std::uint32_t trials) {
  double best = std::numeric_limits<double>::infinity();
  for (std::uint32_t number = 0; number < trials; ++number) {
    Point at = *searcher.suggest(number), x = at;
    searcher.began(number, at);
    for (std::size_t i = 0; i < x.size(); ++i) {
      auto [low, high] = function.box[i];
      x[i] = low + x[i] * (high - low);
    }
    double loss = function.value(x);
    best = std::min(best, loss);
    searcher.ended(number, loss);
  }
  return best;
}

}  // namespace

int main(int argc, char** argv) {
  std::uint64_t seeds = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 20;
  auto trials = static_cast<std::uint32_t>(argc > 2 ? std::strtoul(argv[2], nullptr, 10) : 100);
  const std::pair<const char*, decltype(&troupe::sweep::tpe_searcher)> searchers[] = {
      {"tpe", troupe::sweep::tpe_searcher},
      {"bayes", troupe::sweep::bayes_searcher},
      {"cma_es", troupe::sweep::cma_es_searcher}};
  for (const auto& [name, make] : searchers) {
    if (argc > 3 && std::string(argv[3]) != name) continue;
    for (const Function& function : functions()) {
      for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        auto searcher = make(std::vector<Dimension>(function.box.size()), seed);
        std::printf("%s %s %.17g\n", name, function.name, best_of(*searcher, function, trials));
      }
    }
  }
}
