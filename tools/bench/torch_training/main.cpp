// Usage: torch_training step|memory|recovery STAGE WIDTH [CHECKPOINT_DIR]
// Trains the network of peer.py, and prints the seconds per step, the peak bytes of a rank, or the seconds
// from killing a rank to the next step.
#include <troupe/runtime.h>
#include <troupe/torch_model.h>

#include <chrono>
#include <csignal>
#include <fstream>
#include <iostream>

namespace {

namespace nn = torch::nn;
namespace train = troupe::train;

constexpr int kLayers = 24, kWarmupSteps = 3, kMeasuredSteps = 8;

double steady_seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

double peak_resident_bytes() {
  std::ifstream status("/proc/self/status");
  double kib = 0;
  for (std::string word; status >> word;) {
    if (word == "VmHWM:") status >> kib;
  }
  return kib * 1024;
}

class Perceptron : public train::TorchModel {
 public:
  explicit Perceptron(std::int64_t width) : Perceptron(width, std::make_shared<nn::Module>()) {}

  std::uint64_t samples() const override { return 1 << 20; }
  torch::Tensor loss(const torch::Tensor& samples) override {
    torch::Tensor x = torch::randn({samples.numel(), width_});
    for (const nn::Linear& layer : layers_) x = x + torch::relu(train::run_block(layer, x));
    log_value("peak", peak_resident_bytes());
    return x.square().mean(1).sum();
  }

 private:
  Perceptron(std::int64_t width, const std::shared_ptr<nn::Module>& root) : TorchModel(root), width_(width) {
    for (int i = 0; i < kLayers; ++i)
      layers_.push_back(root->register_module(
          std::to_string(i), train::deferred_block([width] { return nn::Linear(width, width); })));
  }

  std::int64_t width_;
  std::vector<nn::Linear> layers_;
};

double step_seconds(train::Trainer& trainer, std::int64_t width) {
  std::vector<double> seconds;
  trainer.ranks(2).batch_size(64).steps(kWarmupSteps + kMeasuredSteps);
  trainer.on_step([&](const train::StepMetrics& step) { seconds.push_back(step.seconds); })
      .run<Perceptron>(width);
  std::sort(seconds.begin() + kWarmupSteps, seconds.end());
  return seconds[kWarmupSteps + kMeasuredSteps / 2];
}

double peak_bytes(train::Trainer& trainer, std::int64_t width) {
  double peak = 0;
  trainer.ranks(4).cpus(0.5).batch_size(4).steps(3).mixed_precision(train::MixedPrecision::bf16);
  trainer.on_step([&](const train::StepMetrics& step) { peak = step.values.at(0).second; })
      .run<Perceptron>(width);
  return peak;
}

// The rank is killed after the checkpoint of a real optimizer state has been written.
double recovery_seconds(train::Trainer& trainer, std::int64_t width, const std::string& directory) {
  trainer.ranks(4).cpus(0.5).batch_size(64).checkpoint_dir(directory).checkpoint_every(1000);
  trainer.steps(1).run<Perceptron>(width);
  double killed_at = 0;
  struct Recovered {
    double seconds;
  };
  trainer.steps(100).on_progress([&](const train::Progress& progress) {
    if (killed_at > 0 && progress.ranks.back().incarnation > 1) throw Recovered{steady_seconds() - killed_at};
    if (killed_at > 0) return;
    killed_at = steady_seconds();
    ::kill(progress.ranks.back().pid, SIGKILL);
  });
  try {
    trainer.run<Perceptron>(width);
  } catch (const Recovered& recovered) {
    return recovered.seconds;
  }
  throw std::runtime_error("no rank was restarted");
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::vector<std::string> arguments(argv + 1, argv + argc);
  std::int64_t width = std::stol(arguments.at(2));
  train::Trainer trainer;
  trainer.zero_stage(static_cast<std::uint32_t>(std::stoul(arguments[1])))
      .adamw(1e-4)
      .return_parameters(false)
      .on_progress([](const auto&) {});
  if (arguments[0] == "step") std::cout << step_seconds(trainer, width) << "\n";
  if (arguments[0] == "memory") std::cout << peak_bytes(trainer, width) << "\n";
  if (arguments[0] == "recovery") std::cout << recovery_seconds(trainer, width, arguments.at(3)) << "\n";
}
