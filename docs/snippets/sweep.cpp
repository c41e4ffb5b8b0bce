// The code in docs/guides/sweeps.md. A test compiles and runs it.
#include <troupe/sweep.h>
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <cstdlib>

void train(troupe::sweep::Trial& trial) {
  double x = trial.get<double>("x");
  for (int step = 1; step <= 5; ++step)
    if (!trial.report(step, {{"loss", (x - 0.3) * (x - 0.3) + 1.0 / step}})) return;
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  troupe::sweep::Sweep sweep;
  sweep.uniform("x", 0, 1).minimize("loss").searcher("tpe").trials(50);
  if (argc > 1) sweep.directory(argv[1]);
  troupe::sweep::Result result = sweep.run<&train>();
  std::printf("best parameters (expected x near 0.3): %s\n", result.best.parameters.c_str());
  return result.complete == 50 && std::abs(result.best.value - 0.2) < 0.01 ? EXIT_SUCCESS : EXIT_FAILURE;
}
