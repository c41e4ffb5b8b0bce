// Sweeps functions that exceed their limits: limited_functions DIR KEY VALUE.
#include <troupe/runtime.h>
#include <troupe/sweep.h>
#include <unistd.h>

#include <cstdio>

namespace {

void misbehave(troupe::sweep::Trial& trial) {
  std::string kind = trial.get<std::string>("kind");
  if (kind == "step_zero") trial.report(0, {{"loss", 1}});
  for (int step = 1; kind == "endless" && trial.report(step, {{"loss", 2}}); ++step) ::usleep(10'000);
  while (kind == "silent") ::pause();
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  if (argc != 4) return 2;
  troupe::sweep::Sweep sweep;
  sweep.values("kind", {"step_zero", "endless", "silent"})
      .searcher("grid")
      .minimize("loss")
      .directory(argv[1]);
  troupe::sweep::Result result =
      sweep.set("troupe.grace_period", "1s").set(argv[2], argv[3]).run<&misbehave>();
  std::printf("%u timed out, %u failed\n", result.timed_out, result.failed);
}
