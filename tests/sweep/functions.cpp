// Sweeps of C++ functions:
//
//   sweep_functions limits DIR KEY VALUE   functions that exceed their limits
//   sweep_functions pareto DIR             a function with a conditional parameter and two metrics
#include <troupe/runtime.h>
#include <troupe/sweep.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

namespace {

void misbehave(troupe::sweep::Trial& trial) {
  std::string kind = trial.get<std::string>("kind");
  if (kind == "step_zero") trial.report(0, {{"loss", 1}});
  for (int step = 1; kind == "endless" && trial.report(step, {{"loss", 2}}); ++step) ::usleep(10'000);
  while (kind == "silent") ::pause();
}

void sweep_with_limit(const std::string& directory, const std::string& key, const std::string& value) {
  troupe::sweep::Sweep sweep;
  sweep.values("kind", {"step_zero", "endless", "silent"})
      .searcher("grid")
      .minimize("loss")
      .directory(directory);
  troupe::sweep::Result result = sweep.set("troupe.grace_period", "1s").set(key, value).run<&misbehave>();
  std::printf("%u timed out, %u failed\n", result.timed_out, result.failed);
}

void train(troupe::sweep::Trial& trial) {
  double momentum = trial.has("momentum") ? trial.get<double>("momentum") : 0;
  trial.report(1, {{"loss", momentum}, {"speed", momentum == 1 ? 5 : 1}});
}

void sweep_two_metrics(const std::string& directory) {
  troupe::sweep::Sweep sweep;
  sweep.values("optimizer", {"adam", "sgd"})
      .set("parameters.momentum", "{values: [1, 2], when: {optimizer: sgd}}")
      .set("metrics", "[{name: loss}, {name: speed, goal: maximize}]")
      .searcher("grid")
      .directory(directory);
  troupe::sweep::Result result = sweep.run<&train>();
  for (const troupe::sweep::Best& trial : result.pareto_front)
    std::printf("front: loss %g, speed %g\n", trial.values.at(0), trial.values.at(1));
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 4 && words[0] == "limits")
    sweep_with_limit(words[1], words[2], words[3]);
  else if (words.size() == 2 && words[0] == "pareto")
    sweep_two_metrics(words[1]);
  else
    return 2;
}
