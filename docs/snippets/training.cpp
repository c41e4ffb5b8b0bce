// The C++ of docs/guides/training.md; compiled and run by a test.
#include <troupe/serve.h>
#include <troupe/sweep.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <cstdlib>

// Finds the line through points of y = 2 x + 1.
class Line : public troupe::train::Model {
 public:
  std::vector<troupe::train::Parameter> parameters() override {
    return {{"slope", slope_}, {"height", height_}};
  }
  std::uint64_t samples() const override { return 1000; }
  double gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) override {
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      float x = static_cast<float>(sample) / 1000;
      float wrong = slope_.span<float>()[0] * x + height_.span<float>()[0] - (2 * x + 1);
      sums[0].span<float>()[0] += 2 * wrong * x;
      sums[1].span<float>()[0] += 2 * wrong;
      loss += wrong * wrong;
    }
    return loss;
  }

 private:
  troupe::Tensor slope_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
  troupe::Tensor height_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
};

// Makes it a version of the model "line".
void push(const troupe::train::Outcome& outcome) {
  auto numbers = [&](std::size_t i) {
    auto all = outcome.parameters[i].value.span<float>();
    return std::vector<float>(all.begin(), all.end());
  };
  troupe::serve::DenseNetwork network;
  network.layers.push_back({1, 1, troupe::serve::Activation::none, numbers(0), numbers(1)});
  network.save("line.model");
  troupe::serve::push("line", "line.model", outcome.facts());
}

void try_rate(troupe::sweep::Trial& trial) {
  auto trainer = troupe::train::Trainer().ranks(2).steps(900).sgd(trial.get<double>("rate"));
  trainer.report_every(100, [&](auto step, const auto& values) { return trial.report(step, values); });
  trainer.folder(trial.folder()).run<Line>();
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  auto trainer = troupe::train::Trainer().ranks(2).batch(100).steps(300).sgd(0.1);
  if (argc > 1) trainer.folder(argv[1]);
  troupe::train::Outcome outcome = trainer.run<Line>();
  if (argc > 2) push(outcome);
  float slope = outcome.parameters[0].value.span<float>()[0];
  std::printf("slope: %.2f\n", slope);
  return std::abs(slope - 2) < 0.05 ? EXIT_SUCCESS : EXIT_FAILURE;
}
