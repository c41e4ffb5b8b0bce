// The example of docs/guides/parallelism.md. Each argument is RANKS,TENSOR,PIPELINE,ZERO, and prints the
// losses and the trained state as one line of JSON.
#include <troupe/runtime.h>
#include <troupe/torch_parallel.h>

#include <cstdio>
#include <sstream>

namespace train = troupe::train;

constexpr std::int64_t kVocabulary = 37, kWidth = 16, kInner = 50;

struct Network : torch::nn::Module {
  torch::nn::Embedding embedding = register_module("embedding", torch::nn::Embedding(kVocabulary, kWidth));
  torch::nn::Linear up = register_module("up", torch::nn::Linear(kWidth, kInner));
  torch::nn::Linear down = register_module("down", torch::nn::Linear(kInner, kWidth));
  torch::nn::BatchNorm1d norm = register_module("norm", torch::nn::BatchNorm1d(kWidth));
};

class Successor : public train::ParallelModel {
 public:
  explicit Successor(std::shared_ptr<Network> network = std::make_shared<Network>())
      : ParallelModel(network), net_(std::move(network)) {
    mesh().shard(net_->embedding->weight, 0);
    train::shard_columns(mesh(), net_->up);
    train::shard_rows(mesh(), net_->down);

    std::uint32_t last = mesh().layout().stages() - 1;
    mesh().assign_to_stage(*net_->embedding, 0);
    mesh().assign_to_stage(*net_->up, 0);
    mesh().assign_to_stage(*net_->down, 0);
    mesh().assign_to_stage(*net_->norm, last);
    mesh().assign_to_stage(*net_->embedding, last);  // It is also the output layer.
  }

  std::uint64_t samples() const override { return kVocabulary; }

  torch::Tensor forward_stage(std::uint32_t stage, const torch::Tensor& input,
                              const torch::Tensor& samples) override {
    const train::MeshGroup& tensor = mesh().tensor();
    torch::Tensor x = input;
    if (stage == 0) {
      x = train::vocab_parallel_embedding(tensor, net_->embedding->weight, samples, kVocabulary);
      x = x + train::row_parallel_linear(tensor, net_->down, torch::tanh(net_->up(x)));
    }
    if (!mesh().is_last_stage(stage)) return x;
    torch::Tensor logits = torch::linear(net_->norm(x), net_->embedding->weight);
    return train::vocab_parallel_cross_entropy(tensor, logits, (samples + 1) % kVocabulary, kVocabulary);
  }

 private:
  std::shared_ptr<Network> net_;
};

void train_and_print(std::uint32_t ranks, std::uint32_t tensor, std::uint32_t pipeline, std::uint32_t zero) {
  train::Trainer trainer;
  trainer.ranks(ranks).parallel({.tensor = tensor, .pipeline = pipeline}).zero_stage(zero);
  trainer.batch_size(32).gradient_accumulation(4).steps(5).sgd(0.05);
  std::printf("{\"losses\": [");
  trainer.cpus(0.25).on_progress([](const train::Progress&) {});
  trainer.on_step(
      [](const train::StepMetrics& step) { std::printf("%s%.9g", step.step > 1 ? ", " : "", step.loss); });
  train::Result result = trainer.run<Successor>();
  for (const train::Parameter& parameter : result.parameters) {
    std::printf("], \"%s\": [", parameter.name.c_str());
    const char* separator = "";
    for (float value : parameter.value.span<const float>())
      std::printf("%s%.9g", std::exchange(separator, ", "), value);
  }
  std::puts("]}");
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  for (int i = 1; i < argc; ++i) {
    std::istringstream sizes(argv[i]);
    auto next = [&] {
      std::string size;
      std::getline(sizes, size, ',');
      return static_cast<std::uint32_t>(std::stoul(size));
    };
    std::apply(train_and_print, std::array{next(), next(), next(), next()});
  }
}
