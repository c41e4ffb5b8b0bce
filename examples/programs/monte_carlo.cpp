// Estimates pi with the Monte Carlo method: the fraction of random points in the unit square that fall inside
// the quarter circle is pi / 4. Tasks run on all CPUs of the cluster until the estimate is accurate enough.
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <random>

double inside(unsigned seed) {
  std::minstd_rand random(seed);
  std::uniform_real_distribution<double> at(0, 1);
  double hits = 0;
  for (int i = 0; i < 1'000'000; ++i) hits += std::hypot(at(random), at(random)) < 1;
  return hits / 1'000'000;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  double sum = 0, tasks = 0;
  for (double part : troupe::results_of<&inside>(troupe::numbers_from(1U)))
    if (sum += part; 1.6 / std::sqrt(++tasks) < 0.2) break;  // standard error, in thousandths
  std::printf("%.3f\n", 4 * sum / tasks);
}
