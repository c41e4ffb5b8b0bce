// Builds a dataset from a dictionary, trains a small transformer on it, and pushes the result to the model
// registry.
#include <signal.h>
#include <troupe/data.h>
#include <troupe/runtime.h>
#include <troupe/serve.h>
#include <troupe/torch_model.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <numeric>

#include "definitions.h"
#include "transformer.h"

namespace {

namespace data = troupe::data;
namespace train = troupe::train;
namespace fs = std::filesystem;
using language_model::kLength;

constexpr std::uint64_t kHeldOut = 256;  // rows in the validation set

torch::Device device() { return torch::cuda::is_available() ? torch::kCUDA : torch::kCPU; }

class LanguageModel : public train::TorchModel {
 public:
  explicit LanguageModel(const std::string& rows) : LanguageModel(rows, make()) {}

  std::uint64_t samples() const override { return rows_.rows() - kHeldOut; }
  torch::Tensor loss(const torch::Tensor& samples) override {
    const auto* first = samples.data_ptr<std::int64_t>();
    return loss_of({first, first + samples.numel()}) / static_cast<double>(kLength);
  }
  train::Metrics evaluate() override {
    torch::NoGradGuard no_gradients;
    std::vector<std::uint64_t> held(kHeldOut);
    std::iota(held.begin(), held.end(), samples());
    return {{"val_loss", loss_of(held).item<double>() / static_cast<double>(kLength * kHeldOut)}};
  }

 private:
  LanguageModel(const std::string& rows, const language_model::Transformer& network)
      : TorchModel(network.ptr()), network_(network), rows_(rows) {}
  static language_model::Transformer make() {
    language_model::Transformer network;
    network->to(device());
    return network;
  }

  torch::Tensor loss_of(const std::vector<std::uint64_t>& rows) {
    auto tokens = troupe::to_torch(rows_.take(rows).tokens).to(device(), torch::kLong);
    auto scores = network_(tokens.narrow(1, 0, kLength)).flatten(0, 1);
    auto next = tokens.narrow(1, 1, kLength).flatten();
    namespace F = torch::nn::functional;
    return F::cross_entropy(scores, next, F::CrossEntropyFuncOptions().reduction(torch::kSum));
  }

  language_model::Transformer network_;
  data::Prepared rows_;
};

train::Result train_on(const data::Prepared& rows, std::uint64_t steps) {
  train::ProgressLine line;
  bool is_killed = false;
  return train::Trainer()
      .ranks(2)
      .gpus(device().is_cuda() ? 0.25 : 0)  // all ranks share one GPU
      .batch_size(32)
      .steps(steps)
      .adamw(3e-3)
      .schedule(train::Schedule::cosine, 50)
      .clip_grad_norm(1)
      .averaging(train::Averaging::fast)
      .evaluate_every(steps)
      .on_progress([&](const train::Progress& now) {
        line(now);
        if (is_killed || now.step < now.steps / 2) return;
        is_killed = true;
        ::kill(now.ranks.back().pid, SIGKILL);
        line.note("killed a rank (process " + std::to_string(now.ranks.back().pid) + ")");
      })
      .run<LanguageModel>(rows.name());
}

// Writes the files that `troupe serve` needs: an executable named "model", the weights and the tokenizer.
void save(const train::Result& result, const data::Tokenizer& tokenizer, const fs::path& directory) {
  language_model::Transformer network;
  train::copy_into(*network, result);
  torch::save(network, (directory / "weights").string());
  tokenizer.save((directory / "tokenizer.json").string());
  fs::copy_file(fs::read_symlink("/proc/self/exe").parent_path() / "language_model_answers",
                directory / "model");
}

int run(const std::string& text, std::uint64_t steps) {
  if (!fs::exists(text))
    throw std::runtime_error(text + " does not exist: install the package dict-gcide, or pass another file");
  auto definitions = data::read(text, data::ReadOptions().unit(data::Unit::paragraph))
                         .map<&language_model::definition_of>()
                         .deduplicate();
  data::Tokenizer tokenizer = definitions.train_tokenizer(language_model::kTokens);
  data::Prepared rows = definitions.tokenize(tokenizer).pack(kLength + 1).prepare();
  if (rows.rows() < 2 * kHeldOut) throw std::runtime_error(text + " has too few definitions for training");
  std::printf("prepared %llu rows of %u tokens\n", static_cast<unsigned long long>(rows.rows()),
              rows.length());

  train::Result result = train_on(rows, steps);
  std::string directory = (fs::temp_directory_path() / "language-model-XXXXXX").string();
  if (::mkdtemp(directory.data()) == nullptr) throw std::runtime_error("cannot create a temporary directory");
  save(result, tokenizer, directory);
  double loss = result.evaluation[0].second;
  auto version = troupe::serve::push("dictionary", directory, {{"loss", std::to_string(loss)}});
  fs::remove_all(directory);
  std::printf("language_model: ok loss=%.3f restarts=%u; pushed dictionary@%u\n", loss, result.restarts,
              version);
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  long steps = argc > 1 ? std::atol(argv[1]) : 1500;
  if (steps < 1 || argc > 3) {
    std::fprintf(stderr, "usage: language_model [STEPS [FILE]]\n");
    return 2;
  }
  try {
    return run(argc > 2 ? argv[2] : "/usr/share/dictd/gcide.dict.dz", static_cast<std::uint64_t>(steps));
  } catch (const std::exception& e) {
    std::fprintf(stderr, "language_model: %s\n", e.what());
    return 1;
  }
}
