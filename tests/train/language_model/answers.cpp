// The inference program that `troupe serve` runs. It completes a prompt and streams the generated text.
#include <troupe/serve.h>
#include <troupe/tokenizer.h>

#include <cstdio>
#include <nlohmann/json.hpp>

#include "transformer.h"

namespace {

namespace data = troupe::data;
using nlohmann::json;

class Generator : public troupe::serve::Model {
 public:
  Generator() : tokenizer_(data::Tokenizer::load("tokenizer.json")) {
    torch::load(network_, "weights");
    network_->eval();
  }

  const troupe::serve::Signature& signature() const override { return signature_; }
  troupe::serve::Values predict(const troupe::serve::Values&) override {
    throw std::invalid_argument("this model only generates text: use /generate or /generate_stream");
  }

  void generate(const std::string& request, const troupe::serve::OnChunk& on_chunk) override {
    json body = json::parse(request);
    json parameters = body.value("parameters", json::object());
    double temperature = std::clamp(parameters.value("temperature", 0.7), 0.01, 10.0);
    int max_tokens = std::clamp(parameters.value("max_tokens", 60), 1, 1000);
    torch::manual_seed(parameters.value("seed", std::uint64_t{1}));
    torch::NoGradGuard no_gradients;
    std::vector<std::int64_t> text{tokenizer_.eos_id()};
    for (data::Token token : tokenizer_.encode(body.at("text_input").get<std::string>()))
      text.push_back(token);
    data::TokenReader reader(tokenizer_);
    for (int i = 0; i < max_tokens; ++i) {
      data::Token next = sample_next(text, temperature);
      if (next == tokenizer_.eos_id()) return;
      text.push_back(next);
      std::string chunk = reader.add(next);
      if (!chunk.empty() && !on_chunk(json{{"text_output", chunk}}.dump())) return;
    }
  }

 private:
  // Samples the next token from the 40 most likely ones (top-k sampling).
  data::Token sample_next(const std::vector<std::int64_t>& text, double temperature) {
    auto seen = static_cast<std::int64_t>(std::min<std::size_t>(text.size(), language_model::kLength));
    auto tokens = torch::tensor(text).narrow(0, static_cast<std::int64_t>(text.size()) - seen, seen);
    auto [scores, likely] = network_(tokens.unsqueeze(0))[0][-1].topk(40);
    auto chosen = (scores / temperature).softmax(0).multinomial(1);
    return static_cast<data::Token>(likely[chosen.item<std::int64_t>()].item<std::int64_t>());
  }

  troupe::serve::Signature signature_;
  data::Tokenizer tokenizer_;
  language_model::Transformer network_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fprintf(stderr, "language_model_answers must be started by `troupe serve`\n");
    return 2;
  }
  torch::set_num_threads(1);
  Generator model;
  return troupe::serve::run_model(model, argc, argv);
}
