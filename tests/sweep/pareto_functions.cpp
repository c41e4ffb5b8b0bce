// Sweeps a function with a conditional parameter and two metrics: pareto_functions DIR.
#include <troupe/runtime.h>
#include <troupe/sweep.h>

#include <cstdio>

namespace {

void train(troupe::sweep::Trial& trial) {
  double momentum = trial.has("momentum") ? trial.get<double>("momentum") : 0;
  trial.report(1, {{"loss", momentum}, {"speed", momentum == 1 ? 5 : 1}});
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  if (argc != 2) return 2;
  troupe::sweep::Sweep sweep;
  sweep.values("optimizer", {"adam", "sgd"})
      .set("parameters.momentum", "{values: [1, 2], when: {optimizer: sgd}}")
      .set("metrics", "[{name: loss}, {name: speed, goal: maximize}]")
      .searcher("grid")
      .directory(argv[1]);
  troupe::sweep::Result result = sweep.run<&train>();
  for (const troupe::sweep::Best& trial : result.pareto_front)
    std::printf("front: loss %g, speed %g\n", trial.values.at(0), trial.values.at(1));
}
