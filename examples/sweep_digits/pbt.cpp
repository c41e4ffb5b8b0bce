// Population-based training (PBT) of a network for the digits dataset.
// Run it with `troupe sweep run examples/sweep_digits/pbt.yaml`. When started as `pbt_digits DIR SEEDS`, the
// program compares PBT with random search at the same number of epochs, once for each seed.
#include <troupe/sweep.h>
#include <troupe/troupe.h>

#include <cstdio>
#include <string>

#include "../digits/dataset.h"
#include "perceptron.h"

extern "C" const char kDigitsFile[];  // defined by the build

namespace {

constexpr int kPopulation = 8, kEpochs = 6, kInterval = 1;

void train(troupe::sweep::Trial& trial) {
  static const digits::Rows rows = digits::load_rows(kDigitsFile, 0, digits::kTrainingRows);
  static const digits::Rows validation =
      digits::load_rows(kDigitsFile, digits::kTrainingRows, digits::row_count(kDigitsFile));
  sweep_digits::Shape shape{1, 32, trial.get<double>("lr"), trial.get<double>("momentum"),
                            trial.get<int>("batch_size")};
  std::int64_t epoch = trial.resumed_step();
  sweep_digits::Perceptron network(shape, 1 + epoch);
  // The checkpoint is the trial's own, or a copy of a better trial's.
  std::string checkpoint = trial.directory() + "/checkpoint";
  if (epoch > 0) network.load_checkpoint(checkpoint);
  bool proceeds = true;
  while (proceeds && ++epoch <= kEpochs) {
    network.train(rows);
    proceeds =
        trial.report(epoch, {{"loss", network.loss(validation)}, {"accuracy", network.accuracy(validation)}});
  }
  network.save_checkpoint(checkpoint);
}

troupe::sweep::Result search(bool uses_pbt, int seed, const std::string& directory) {
  troupe::sweep::Sweep sweep;
  sweep.log_uniform("lr", 0.0001, 1).uniform("momentum", 0, 0.95).values("batch_size", {8, 16, 32, 64});
  sweep.minimize("loss")
      .set("troupe.rank_by", "best")
      .trials(kPopulation)
      .set("troupe.seed", std::to_string(seed));
  if (uses_pbt)
    sweep.set("troupe.pbt", "{max_steps: " + std::to_string(kEpochs) +
                                ", perturbation_interval: " + std::to_string(kInterval) + "}");
  return sweep.directory(directory + (uses_pbt ? "/pbt-" : "/random-") + std::to_string(seed)).run<&train>();
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  if (troupe::sweep::run_when_asked<&train>()) return 0;
  std::string directory = argc > 1 ? argv[1] : "sweeps/pbt_digits";
  int seeds = argc > 2 ? std::stoi(argv[2]) : 20;
  int wins = 0;
  for (int seed = 1; seed <= seeds; ++seed) {
    troupe::sweep::Result pbt = search(true, seed, directory);
    troupe::sweep::Result random = search(false, seed, directory);
    std::printf("seed %d: PBT %.4f in %lld epochs, random search %.4f in %lld epochs\n", seed, pbt.best.value,
                static_cast<long long>(pbt.steps), random.best.value, static_cast<long long>(random.steps));
    wins += pbt.best.value < random.best.value ? 1 : 0;
  }
  std::printf("PBT reached a lower validation loss with %d of %d seeds\n", wins, seeds);
}
