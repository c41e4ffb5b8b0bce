// Stands for the language model in all processes, and loads libtorch only when a rank constructs it.
//
// Ownership, threads and errors: see Model.
#pragma once

#include <troupe/detail/train_engine.h>
#include <troupe/finetune.h>

#include <memory>

namespace troupe::trainer {

// What the module exports under the name `troupe_model_module`.
struct ModelModule {
  void (*seed)(std::uint64_t seed);
  std::unique_ptr<train::Model> (*make)(const finetune::detail::ModelSpec& spec);
  train::detail::Recipe::MakeEngine make_engine;
};

class RankModel : public train::Model, public train::detail::Sampler {
 public:
  explicit RankModel(const finetune::detail::ModelSpec& spec);

  static void seed_construction(std::uint64_t seed) { module().seed(seed); }
  template <class M>
  static constexpr bool kSupportsTorchEngine = true;
  static std::unique_ptr<train::detail::Engine> make_torch_engine(Model& model,
                                                                  const train::Settings& settings) {
    return module().make_engine(*static_cast<RankModel&>(model).model_, settings);
  }

  std::uint64_t samples() const override { return model_->samples(); }
  std::vector<train::Parameter> parameters() override { return model_->parameters(); }
  double gradients(const train::Batch& batch, const std::vector<Tensor>& sums) override {
    return model_->gradients(batch, sums);
  }
  train::detail::TokenLists sample() override { return dynamic_cast<Sampler&>(*model_).sample(); }

 private:
  static const ModelModule& module();

  std::unique_ptr<Model> model_;
};

}  // namespace troupe::trainer
