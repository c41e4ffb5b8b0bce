// Sums the square roots of 1 to N with nested tasks. A task with a large range submits one task for each half
// and waits for both. If no other worker is free, the waiting task runs them itself.
//
// Usage: tree_reduction [N]
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <cstdlib>

double sum_of_roots(long from, long to) {
  constexpr long kLeaf = 1'000'000;
  if (to - from > kLeaf) {
    long middle = from + (to - from) / 2;
    auto left = troupe::submit<&sum_of_roots>(from, middle);
    auto right = troupe::submit<&sum_of_roots>(middle, to);
    return left.get() + right.get();
  }
  double sum = 0;
  for (long i = from; i < to; ++i) sum += std::sqrt(static_cast<double>(i));
  return sum;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  long last = argc > 1 ? std::atol(argv[1]) : 100'000'000;
  std::printf("%.6e\n", troupe::submit<&sum_of_roots>(1L, last + 1).get());
}
