// The first program of the tutorial.
#include <troupe/troupe.h>

#include <cstdio>

long square(long n) { return n * n; }

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  troupe::Future<long> result = troupe::submit<&square>(12);
  std::printf("%ld\n", result.get());
}
