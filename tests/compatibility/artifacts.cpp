// Writes and reads checkpoints, prepared data and model files for the compatibility tests.
//
// Usage: artifacts train DIRECTORY LAST_STEP | prepare DIRECTORY | rows NAME | model FILE FACTOR
#include <troupe/data.h>
#include <troupe/serve.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

// Fits y = 2 x.
class Slope : public troupe::train::Model {
 public:
  std::vector<troupe::train::Parameter> parameters() override { return {{"slope", slope_}}; }
  std::uint64_t samples() const override { return 100; }
  double gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) override {
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      float x = static_cast<float>(sample) / 100;
      float error = (slope_.span<float>()[0] - 2) * x;
      sums[0].span<float>()[0] += 2 * error * x;
      loss += error * error;
    }
    return loss;
  }

 private:
  troupe::Tensor slope_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
};

namespace {

// Stops far from convergence, so that the result depends on the optimizer's state and the order of samples.
void train(const std::string& directory, std::int64_t last_step) {
  auto trainer = troupe::train::Trainer().batch_size(16).steps(40).adamw(0.03).checkpoint_dir(directory);
  std::string reported;
  trainer.report_every(10, [&](std::int64_t step, const auto&) {
    reported += " " + std::to_string(step);
    return step < last_step;
  });
  troupe::train::Result outcome = trainer.run<Slope>();
  std::cout << "steps:" << reported << "\nresult: " << outcome.parameters[0].value.span<float>()[0] << '\n';
}

void prepare(const std::string& directory) {
  auto texts = troupe::data::read(directory);
  std::string name = texts.tokenize(texts.train_tokenizer(280)).pack(8).prepare().name();
  std::cout << "result: " << name << '\n';
}

void print_rows(const std::string& name) {
  troupe::data::Prepared rows(name);
  troupe::data::Batch batch = rows.batch(1, 0, static_cast<std::uint32_t>(rows.rows()));
  std::cout << "result: " << rows.rows() << " rows of " << rows.length() << ":";
  for (std::int32_t token : batch.tokens.span<const std::int32_t>()) std::cout << ' ' << token;
  std::cout << " mask ";
  for (bool is_text : batch.mask.span<const bool>()) std::cout << is_text;
  std::cout << '\n';
}

// The model computes factor * x + 1.
void save_model(const std::string& file, float factor) {
  troupe::serve::DenseNetwork network;
  network.layers.push_back({1, 1, troupe::serve::Activation::none, {factor}, {1}});
  network.save(file);
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::vector<std::string> words(argv + 1, argv + argc);
  if (words.at(0) == "train")
    train(words.at(1), std::stoi(words.at(2)));
  else if (words.at(0) == "prepare")
    prepare(words.at(1));
  else if (words.at(0) == "rows")
    print_rows(words.at(1));
  else if (words.at(0) == "model")
    save_model(words.at(1), std::stof(words.at(2)));
  else
    return 2;
  return 0;
}
