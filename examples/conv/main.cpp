// Trains a small convolutional network of libtorch on the handwritten digits, data-parallel. See README.md.
#include <troupe/runtime.h>
#include <troupe/torch_model.h>

#include <cstdio>
#include <cstdlib>
#include <string>

#include "../digits/dataset.h"

extern "C" const char kDigitsFile[];  // from the build

namespace {

namespace nn = torch::nn;
namespace F = torch::nn::functional;

constexpr std::int64_t kSide = 8;
constexpr double kGood = 0.97;

struct Data {
  torch::Tensor images, labels;
};

Data load(const std::string& path, std::size_t begin, std::size_t end) {
  digits::Rows rows = digits::load_rows(path, begin, end);
  auto n = static_cast<std::int64_t>(rows.size());
  std::vector<std::int64_t> labels(rows.labels.begin(), rows.labels.end());
  return {torch::from_blob(rows.pixels.data(), {n, 1, kSide, kSide}).clone(), torch::tensor(labels)};
}

// Moved by up to one pixel each way: digits are not always in the middle.
torch::Tensor moved(const torch::Tensor& images) {
  auto wide = torch::constant_pad_nd(images, {1, 1, 1, 1});
  auto out = torch::empty_like(images);
  auto by = torch::randint(0, 3, {images.size(0), 2});
  for (std::int64_t i = 0; i < images.size(0); ++i)
    out[i] = wide[i]
                 .narrow(1, by[i][0].item<std::int64_t>(), kSide)
                 .narrow(2, by[i][1].item<std::int64_t>(), kSide);
  return out;
}

nn::Sequential make_layers() {
  torch::manual_seed(1);
  return nn::Sequential(nn::Conv2d(nn::Conv2dOptions(1, 16, 3).padding(1)), nn::ReLU(),
                        nn::Conv2d(nn::Conv2dOptions(16, 32, 3).padding(1)), nn::ReLU(), nn::MaxPool2d(2),
                        nn::Conv2d(nn::Conv2dOptions(32, 64, 3).padding(1)), nn::ReLU(), nn::MaxPool2d(2),
                        nn::Flatten(), nn::Dropout(0.25), nn::Linear(64 * 2 * 2, 10));
}

class Digits : public troupe::train::TorchModel {
 public:
  explicit Digits(const std::string& path) : Digits(path, make_layers()) {}

  std::uint64_t samples() const override { return static_cast<std::uint64_t>(rows_.labels.size(0)); }
  torch::Tensor loss(const torch::Tensor& samples) override {
    auto scores = layers_->forward(moved(rows_.images.index_select(0, samples)));
    return F::cross_entropy(scores, rows_.labels.index_select(0, samples),
                            F::CrossEntropyFuncOptions().reduction(torch::kSum));
  }
  troupe::train::Metrics evaluate() override {
    torch::NoGradGuard no_gradients;
    layers_->eval();
    auto right = layers_->forward(test_.images).argmax(1).eq(test_.labels).sum();
    return {{"accuracy", right.item<double>() / static_cast<double>(test_.labels.size(0))}};
  }

 private:
  Digits(const std::string& path, const nn::Sequential& layers)
      : TorchModel(layers.ptr()),
        layers_(layers),
        rows_(load(path, 0, digits::kTrainingRows)),
        test_(load(path, digits::kTrainingRows, digits::row_count(path))) {}

  nn::Sequential layers_;
  Data rows_, test_;
};

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  int ranks = argc > 1 ? std::atoi(argv[1]) : 2, epochs = argc > 2 ? std::atoi(argv[2]) : 40;
  if (ranks < 1 || ranks > 16 || epochs < 1) {
    std::fprintf(stderr, "usage: conv [RANKS [EPOCHS]]\n");
    return 2;
  }
  try {
    auto trainer = troupe::train::Trainer().ranks(static_cast<std::uint32_t>(ranks)).cpus(0.5);
    trainer.epochs(static_cast<std::uint64_t>(epochs)).batch_size(32).adamw(2e-3).evaluate_every(280);
    trainer.schedule(troupe::train::Schedule::cosine);
    trainer.averaging(troupe::train::Averaging::fast);
    double accuracy = trainer.run<Digits>(kDigitsFile).evaluation[0].second;
    std::printf("conv: %s accuracy=%.4f\n", accuracy >= kGood ? "ok" : "failed", accuracy);
    return accuracy >= kGood ? 0 : 1;
  } catch (const std::exception& e) {
    std::fprintf(stderr, "conv: %s\n", e.what());
    return 1;
  }
}
