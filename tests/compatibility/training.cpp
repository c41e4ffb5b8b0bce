// Writes and resumes sharded checkpoints and fine-tuning runs for the compatibility tests. It needs no
// newer libtorch than Debian's, because a small network takes the place of the language model.
//
// Usage: training divided DIRECTORY LAST_STEP RANKS | finetune FILE [KEY=VALUE...]
#include <troupe/finetune.h>
#include <troupe/runtime.h>
#include <troupe/torch_parallel.h>

#include <iostream>
#include <string>
#include <vector>

namespace train = troupe::train;
namespace finetune = troupe::finetune;

struct Network : torch::nn::Module {
  Network() {
    torch::NoGradGuard no_gradients;
    for (torch::Tensor& values : parameters())
      values.copy_(torch::linspace(-0.5, 0.9, values.numel()).view(values.sizes()));
  }
  torch::nn::Linear up = register_module("up", torch::nn::Linear(1, 4));
  torch::nn::Linear down = register_module("down", torch::nn::Linear(4, 2));
  // Fine-tuning expects a parameter named norm.weight.
  torch::nn::Linear norm = register_module("norm", torch::nn::Linear(2, 1));
};

// Fits y = 2 x.
class Line : public train::ParallelModel {
 public:
  explicit Line(std::shared_ptr<Network> network = std::make_shared<Network>())
      : ParallelModel(network), network_(std::move(network)) {
    train::shard_columns(mesh(), network_->up);
    train::shard_rows(mesh(), network_->down);
  }
  std::uint64_t samples() const override { return 20; }
  torch::Tensor forward_stage(std::uint32_t /*stage*/, const torch::Tensor& /*input*/,
                              const torch::Tensor& samples) override {
    torch::Tensor x = samples.to(torch::kFloat).unsqueeze(1) / 20;
    torch::Tensor hidden =
        train::row_parallel_linear(mesh().tensor(), network_->down, torch::tanh(network_->up(x)));
    return (network_->norm(hidden) - 2 * x).square().sum();
  }

 private:
  std::shared_ptr<Network> network_;
};

namespace {

// With several ranks, the columns of a matrix are divided, which needs version 2 of the sharded format.
double train_divided(const std::string& directory, std::int64_t last_step, std::uint32_t ranks) {
  auto trainer = train::Trainer().ranks(ranks).cpus(0.5).parallel({.tensor = ranks});
  trainer.batch_size(4).steps(8).adamw(0.03).checkpoint_dir(directory);
  std::string reported;
  trainer.report_every(2, [&](std::int64_t step, const auto&) {
    reported += " " + std::to_string(step);
    return step < last_step;
  });
  double loss = trainer.run<Line>().loss;
  std::cout << "steps:" << reported << '\n';
  return loss;
}

double fine_tune(const std::string& file, const std::vector<std::string>& overrides) {
  auto run = [](const train::Trainer& trainer, const auto& /*decoder*/) { return trainer.run<Line>(); };
  return finetune::detail::run_file(file, overrides, /*overwrite=*/false, {TORCH_VERSION, false, run}).loss;
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::vector<std::string> words(argv + 1, argv + argc);
  double loss = words.at(0) == "finetune"
                    ? fine_tune(words.at(1), {words.begin() + 2, words.end()})
                    : train_divided(words.at(1), std::stoi(words.at(2)), std::stoul(words.at(3)));
  std::cout << "result: " << loss << '\n';
}
