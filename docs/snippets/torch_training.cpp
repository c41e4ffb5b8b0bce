// The libtorch model in docs/guides/training.md. It is built only if libtorch is installed.
#include <troupe/torch_model.h>
#include <troupe/troupe.h>

#include <cstdio>

namespace nn = torch::nn;

class Waves : public troupe::train::TorchModel {
 public:
  Waves() : Waves(nn::Sequential(nn::Linear(1, 32), nn::Tanh(), nn::Linear(32, 1))) {}
  std::uint64_t samples() const override { return 1000; }
  torch::Tensor loss(const torch::Tensor& samples) override {
    auto x = samples.to(torch::kFloat).unsqueeze(1) / 500 - 1;
    return torch::mse_loss(layers_->forward(x), torch::sin(4 * x), torch::Reduction::Sum);
  }

 private:
  explicit Waves(const nn::Sequential& layers) : TorchModel(layers.ptr()), layers_(layers) {}
  nn::Sequential layers_;
};

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  double loss = troupe::train::Trainer().ranks(2).batch_size(64).epochs(60).adamw(1e-2).run<Waves>().loss;
  std::printf("loss: %.4f\n", loss);
  return loss < 0.05 ? 0 : 1;
}
