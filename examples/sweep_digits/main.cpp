// 200 networks for the handwritten digits, as actors of a cluster. `troupe sweep run
// examples/sweep_digits/sweep.yaml` runs it; by itself it compares stopping early with trying all to the end.
#include <troupe/sweep.h>
#include <troupe/troupe.h>

#include <algorithm>
#include <cstdio>

#include "../digits/dataset.h"
#include "perceptron.h"

extern "C" const char kDigitsFile[];  // from the build

namespace {

constexpr int kEpochs = 81;

void train(troupe::sweep::Trial& trial) {
  // A process runs many trials, and reads the data once.
  static const digits::Rows rows = digits::load_rows(kDigitsFile, 0, digits::kTrainingRows);
  static const digits::Rows others =
      digits::load_rows(kDigitsFile, digits::kTrainingRows, digits::row_count(kDigitsFile));
  sweep_digits::Shape shape{trial.get<int>("layers"), trial.get<int>("width"), trial.get<double>("rate"),
                            trial.get<double>("momentum"), trial.get<int>("batch")};
  sweep_digits::Perceptron network(shape, 1);
  double best = 0;
  for (int epoch = 1; epoch <= kEpochs; ++epoch) {
    network.train(rows);
    double accuracy = network.accuracy(others);
    if (accuracy > best) network.save(trial.folder() + "/digits.model");
    best = std::max(best, accuracy);
    if (!trial.report(epoch, {{"accuracy", accuracy}})) return;
  }
}

troupe::sweep::Outcome search(const char* stopping, const char* folder) {
  troupe::sweep::Sweep sweep;
  sweep.integers("layers", 1, 3)
      .integers("width", 8, 64)
      .log_uniform("rate", 0.001, 1)
      .uniform("momentum", 0, 0.95);
  sweep.values("batch", {8, 16, 32, 64}).maximize("accuracy").trials(200).set("troupe.seed", "1");
  sweep.set("troupe.stopping", stopping).folder(folder);
  return sweep.run<&train>();
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  if (troupe::sweep::run_when_asked<&train>()) return 0;
  auto early = search("{type: asha, min: 4, max: 81, eta: 4}", "sweeps/digits-early");
  auto full = search("none", "sweeps/digits-full");
  std::printf("stopped early: accuracy %.4f after %lld epochs\n", early.best.value,
              static_cast<long long>(early.steps));
  std::printf("all to the end: accuracy %.4f after %lld epochs\n", full.best.value,
              static_cast<long long>(full.steps));
}
