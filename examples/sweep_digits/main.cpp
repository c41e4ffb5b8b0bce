// A hyperparameter sweep over 200 networks for the digits dataset. Each trial is a call to train().
// Run it with `troupe sweep run examples/sweep_digits/sweep.yaml`. When started directly, the program runs
// the sweep twice, with and without early stopping, and compares the results.
#include <troupe/sweep.h>
#include <troupe/troupe.h>

#include <algorithm>
#include <cstdio>

#include "../digits/dataset.h"
#include "perceptron.h"

extern "C" const char kDigitsFile[];  // defined by the build

namespace {

constexpr int kEpochs = 81;

void train(troupe::sweep::Trial& trial) {
  // Each process runs many trials, so it loads the dataset only once.
  static const digits::Rows rows = digits::load_rows(kDigitsFile, 0, digits::kTrainingRows);
  static const digits::Rows validation =
      digits::load_rows(kDigitsFile, digits::kTrainingRows, digits::row_count(kDigitsFile));
  sweep_digits::Shape shape{trial.get<int>("layers"), trial.get<int>("width"), trial.get<double>("rate"),
                            trial.get<double>("momentum"), trial.get<int>("batch")};
  sweep_digits::Perceptron network(shape, 1);
  double best = 0;
  for (int epoch = 1; epoch <= kEpochs; ++epoch) {
    network.train(rows);
    double accuracy = network.accuracy(validation);
    if (accuracy > best) network.save(trial.directory() + "/digits.model");
    best = std::max(best, accuracy);
    if (!trial.report(epoch, {{"accuracy", accuracy}})) return;
  }
}

troupe::sweep::Result search(const char* stopping, const char* directory) {
  troupe::sweep::Sweep sweep;
  sweep.integers("layers", 1, 3)
      .integers("width", 8, 64)
      .log_uniform("rate", 0.001, 1)
      .uniform("momentum", 0, 0.95);
  sweep.values("batch", {8, 16, 32, 64}).maximize("accuracy").trials(200).set("troupe.seed", "1");
  sweep.set("troupe.stopping", stopping).directory(directory);
  return sweep.run<&train>();
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  if (troupe::sweep::run_when_asked<&train>()) return 0;
  auto early = search("{type: asha, min: 4, max: 81, eta: 4}", "sweeps/digits-early");
  auto full = search("none", "sweeps/digits-full");
  std::printf("with early stopping: accuracy %.4f after %lld epochs\n", early.best.value,
              static_cast<long long>(early.steps));
  std::printf("without early stopping: accuracy %.4f after %lld epochs\n", full.best.value,
              static_cast<long long>(full.steps));
}
