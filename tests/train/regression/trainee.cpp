// Usage: regression_trainee "NAME=VALUE..."
// Trains a linear model with parameter servers or local SGD, and prints one line of JSON. regression.py has
// the same model in PyTorch.
#include <troupe/runtime.h>
#include <troupe/train.h>

#include <cmath>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

#include "tests/train/torch/options.h"

namespace troupe::test {
namespace {

class Regression : public train::Model {
 public:
  explicit Regression(const std::string& line) : options_(line) {}

  std::vector<train::Parameter> parameters() override { return {{"weight", weight_}, {"bias", bias_}}; }
  std::uint64_t samples() const override { return 12; }
  train::Metrics evaluate() override { return {{"bias", bias_.span<float>()[0]}}; }

  double gradients(const train::Batch& batch, const std::vector<Tensor>& sums) override {
    disturb(batch.step);
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      auto x = static_cast<double>(sample + samples() * options_.number("site"));
      auto feature = [&](std::size_t i) { return std::sin(x * static_cast<double>(i + 1)); };
      double error = bias_.span<float>()[0] - (1 + 2 * feature(0) - feature(3) * feature(3));
      for (std::size_t i = 0; i < kFeatures; ++i) error += weight_.span<float>()[i] * feature(i);
      for (std::size_t i = 0; i < kFeatures; ++i)
        sums[0].span<float>()[i] += static_cast<float>(2 * error * feature(i));
      sums[1].span<float>()[0] += static_cast<float>(2 * error);
      loss += error * error;
    }
    return loss;
  }

 private:
  static constexpr std::size_t kFeatures = 5;

  // The first rank to reach the step `kill` dies. The first rank to reach the step `hold` waits for a file.
  void disturb(std::uint64_t step) const {
    auto is_first_at = [&](const char* name) {
      return options_.has(name) && step == options_.number(name) && std::filesystem::create_directory(name);
    };
    if (is_first_at("kill")) std::raise(SIGKILL);
    if (!options_.has("hold")) return;
    bool is_held = is_first_at("hold");
    while (is_held && !std::filesystem::exists("release"))
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    std::ofstream("events", std::ios::app) << (is_held ? "released" : std::to_string(step)) + "\n";
  }

  Options options_;
  Tensor weight_ = Tensor::zeros(DType::f32, {kFeatures}), bias_ = Tensor::zeros(DType::f32, {1});
};

void train_and_print(const std::string& line) {
  Options options(line);
  train::Trainer trainer;
  trainer.ranks(options.number("ranks", 1))
      .cpus(0.25)
      .batch_size(12)
      .steps(options.number("steps", 10))
      .adamw(0.05, 0.1);
  trainer.seed(options.number("seed", 1)).evaluate_every(5).on_progress([](const train::Progress&) {});
  if (options.has("dir")) trainer.checkpoint_dir(options.text("dir"));
  if (options.has("servers"))
    trainer.parameter_servers(
        {options.number("servers"),
         options.has("async") ? train::ParameterServers::kAsynchronous : options.number("staleness"), 0.25});
  if (options.has("site"))
    trainer.local_sgd({"../exchange", options.number("site"), 2, options.number("every", 4),
                       options.number("timeout_ms", 600'000)});
  std::map<std::uint64_t, train::StepMetrics> steps;
  trainer.on_step([&](const train::StepMetrics& step) { steps[step.step] = step; });
  train::Result result = trainer.run<Regression>(line);
  std::printf(R"({"restarts": %u, "evaluated_bias": %.9g, "steps": [)", result.restarts,
              result.evaluation.at(0).second);
  const char* separator = "";
  for (const auto& [index, step] : steps)
    std::printf("%s[%.9g, %.9g]", std::exchange(separator, ", "), step.loss, step.grad_norm);
  separator = R"(], "parameters": [)";
  for (const train::Parameter& parameter : result.parameters) {
    for (float value : parameter.value.span<const float>())
      std::printf("%s%.9g", std::exchange(separator, ", "), value);
  }
  std::puts("]}");
}

}  // namespace
}  // namespace troupe::test

int main(int argc, char** argv) try {
  troupe::Runtime runtime(argc, argv);
  troupe::test::train_and_print(argc > 1 ? argv[1] : "");
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
