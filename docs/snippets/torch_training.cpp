// The libtorch model in docs/guides/training.md. It is built only if libtorch is installed.
#include <troupe/torch_model.h>
#include <troupe/troupe.h>

#include <cstdio>
#include <string>

namespace nn = torch::nn;

class Waves : public troupe::train::TorchModel {
 public:
  Waves() : Waves(nn::Sequential(nn::Linear(1, 32), nn::Tanh(), nn::Linear(32, 1))) {}
  std::uint64_t samples() const override { return 1000; }
  torch::Tensor loss(const torch::Tensor& samples) override {
    auto x = samples.to(device_, torch::kFloat).unsqueeze(1) / 500 - 1;
    return torch::mse_loss(layers_->forward(x), torch::sin(4 * x), torch::Reduction::Sum);
  }

 private:
  explicit Waves(const nn::Sequential& layers) : TorchModel(layers.ptr()), layers_(layers) {
    layers_->to(device_);
  }
  torch::Device device_ = torch::cuda::is_available() ? torch::kCUDA : torch::kCPU;
  nn::Sequential layers_;
};

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  bool uses_gpus = argc > 1 && std::string(argv[1]) == "--gpu";
  auto trainer = troupe::train::Trainer().ranks(2).gpus(uses_gpus ? 1 : 0);
  troupe::train::Result result = trainer.batch_size(64).epochs(60).adamw(1e-2).run<Waves>();
  std::printf("loss: %.4f\n", result.loss);
  return result.loss < 0.05 ? 0 : 1;
}
