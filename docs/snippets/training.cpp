// The code in docs/guides/training.md. A test compiles and runs it.
#include <troupe/serve.h>
#include <troupe/sweep.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <cstdlib>

// Fits a line to points on y = 2x + 1 by minimizing the squared error.
class Line : public troupe::train::Model {
 public:
  std::vector<troupe::train::Parameter> parameters() override {
    return {{"slope", slope_}, {"intercept", intercept_}};
  }
  std::uint64_t samples() const override { return 1000; }
  double gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) override {
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      float x = static_cast<float>(sample) / 1000;
      float error = slope_.span<float>()[0] * x + intercept_.span<float>()[0] - (2 * x + 1);
      sums[0].span<float>()[0] += 2 * error * x;
      sums[1].span<float>()[0] += 2 * error;
      loss += error * error;
    }
    return loss;
  }

 private:
  troupe::Tensor slope_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
  troupe::Tensor intercept_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
};

// Pushes the trained parameters to the model registry as a new version of "line".
void push(const troupe::train::Result& result) {
  auto values = [&](std::size_t i) {
    auto all = result.parameters[i].value.span<float>();
    return std::vector<float>(all.begin(), all.end());
  };
  troupe::serve::DenseNetwork network;
  network.layers.push_back({1, 1, troupe::serve::Activation::none, values(0), values(1)});
  network.save("line.model");
  troupe::serve::push("line", "line.model", result.metadata());
}

void run_trial(troupe::sweep::Trial& trial) {
  auto trainer = troupe::train::Trainer().ranks(2).steps(900).sgd(trial.get<double>("lr"));
  trainer.report_every(100, [&](auto step, const auto& metrics) { return trial.report(step, metrics); });
  trainer.checkpoint_dir(trial.directory()).run<Line>();
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  auto trainer = troupe::train::Trainer().ranks(2).batch_size(100).steps(300).sgd(0.1);
  if (argc > 1) trainer.checkpoint_dir(argv[1]);
  troupe::train::Result result = trainer.run<Line>();
  if (argc > 2) push(result);
  float slope = result.parameters[0].value.span<float>()[0];
  std::printf("slope: %.2f\n", slope);
  return std::abs(slope - 2) < 0.05 ? EXIT_SUCCESS : EXIT_FAILURE;
}
