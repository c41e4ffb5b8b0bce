// The C++ side of the case python_to_cpp. It hosts the actor `counter`, prints how many sequential calls it
// answers per second, and exits when its input ends.
#include <troupe/troupe.h>

#include <chrono>
#include <cstdio>

#include "tools/bench/actors.h"

int main(int argc, char** argv) {
  using troupe::bench::Echo;
  constexpr int kCalls = 500'000;
  troupe::Runtime runtime(argc, argv, troupe::classes<Echo>);
  auto counter = troupe::spawn<Echo>(troupe::ActorOptions().name("counter"));
  counter.ready().get();
  auto begin = std::chrono::steady_clock::now();
  for (int i = 0; i < kCalls; ++i) counter.call<&Echo::add>(1).get();
  std::printf("%f\n",
              kCalls / std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count());
  std::fflush(stdout);
  std::getchar();
}
