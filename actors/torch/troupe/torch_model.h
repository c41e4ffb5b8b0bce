// Trains a libtorch module. Derive from TorchModel and implement samples() and loss().
//
//   class Digits : public troupe::train::TorchModel {
//    public:
//     explicit Digits(const std::string& path) : TorchModel(make_layers()), … {}
//     std::uint64_t samples() const override { return labels_.size(0); }
//     torch::Tensor loss(const torch::Tensor& samples) override {
//       auto scores = layers_->forward(images_.index_select(0, samples));
//       return F::cross_entropy(scores, labels_.index_select(0, samples), F::CrossEntropyFuncOptions().reduction(torch::kSum));
//     }
//   };
//   auto result = troupe::train::Trainer().ranks(2).epochs(40).run<Digits>(path);
//
// The module trains as it does under PyTorch's DDP, on the device that it is on after the constructor. Its
// parameters then become views of the trainer's memory. Random values, including the initial parameters, come
// from libtorch's generator, which the trainer seeds. Submodules that the constructor puts into eval() mode
// stay in it, and the whole module is in eval() mode during evaluate().
//
// Ownership, threading and errors are the same as for Model. Link troupe::train and troupe::torch.
#pragma once

#include <torch/torch.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "troupe/errors.h"
#include "troupe/torch.h"
#include "troupe/torch_block.h"
#include "troupe/torch_engine/engine.h"
#include "troupe/torch_engine/host_adapter.h"
#include "troupe/train.h"

namespace troupe::train {

class TorchModel : public Model {
 public:
  // Gives libtorch a thread for each whole CPU of the rank. The reproducible modes use one thread.
  explicit TorchModel(std::shared_ptr<torch::nn::Module> module) : module_(std::move(module)) {
    const Settings* settings = detail::construction_settings();
    torch::set_num_threads(settings != nullptr && settings->uses_torch_engine
                               ? std::max(1, static_cast<int>(settings->cpus))
                               : 1);
  }

  static void seed_construction(std::uint64_t seed) { torch::manual_seed(seed); }

  // Returns the sum (not the mean) of the losses of a batch. `samples` holds the sample indices as int64.
  virtual torch::Tensor loss(const torch::Tensor& samples) = 0;

  // Override it to load data ahead of time. It returns CPU tensors, which loss() gets from
  // prefetched_batch(). It runs on another thread while loss() computes the previous batch, so it must not
  // use the module or libtorch's default generator; seed a generator with `batch.seed` instead. It may be
  // called again for the same batch.
  virtual std::vector<torch::Tensor> prefetch_batch(const Batch& /*batch*/) { return {}; }

  // The interface of Model serves the reproducible modes of Averaging. A class that overrides parameters(),
  // parameters_changed() or gradients() is always trained through it, on f32 copies in host memory.
  std::vector<Parameter> parameters() override { return host_adapter().parameters(); }
  std::vector<Parameter> frozen_parameters() override { return host_adapter().frozen_parameters(); }
  void parameters_changed() override { host_adapter().parameters_changed(); }
  double gradients(const Batch& batch, const std::vector<Tensor>& sums) override {
    return host_adapter().gradients(batch, sums);
  }

  // For Trainer::run().
  template <class M>
  static constexpr bool kSupportsTorchEngine = requires {
    requires std::is_same_v<decltype(&M::parameters), std::vector<Parameter> (TorchModel::*)()>;
    requires std::is_same_v<decltype(&M::parameters_changed), void (TorchModel::*)()>;
    requires std::is_same_v<decltype(&M::gradients),
                            double (TorchModel::*)(const Batch&, const std::vector<Tensor>&)>;
  };
  static std::unique_ptr<detail::Engine> make_torch_engine(Model& model, const Settings& settings) {
    auto& self = static_cast<TorchModel&>(model);
    std::vector<detail::DeferredBlock> deferred = std::exchange(detail::deferred_blocks(), {});
    for (const detail::DeferredBlock& block : deferred) self.add_block(block.module);
    return std::make_unique<detail::TorchEngine>(self.make_hooks(), std::move(deferred), settings);
  }

 protected:
  // In the constructor, makes a submodule a block; see troupe/torch_block.h. Add blocks in the order of their
  // use.
  template <class Block>
  void add_block(const Block& block) {
    detail::ModulePointer module = detail::pointer_of(block);
    if (std::ranges::find(blocks_, module) == blocks_.end()) blocks_.push_back(std::move(module));
  }

  // The following methods are for loss(). A number may be a tensor with one element, which stays on the GPU.
  const Batch& current_batch() const { return current_call().batch; }
  // Returns the tensors of prefetch_batch(), on the module's device.
  const std::vector<torch::Tensor>& prefetched_batch() const { return current_call().data; }
  // Sets the number of terms in the returned sum, such as the tokens without padding (default: the number of
  // samples). The loss of a step is the sum of all sums divided by the sum of all weights.
  void set_loss_weight(const torch::Tensor& weight) {
    current_call().weight = as_scalar("set_loss_weight()", weight);
  }
  void set_loss_weight(double weight) { set_loss_weight(torch::scalar_tensor(weight, torch::kDouble)); }
  // Adds a value to the metrics of this step. It is averaged over micro-batches and ranks.
  void log_value(const std::string& name, const torch::Tensor& value) {
    current_call().values.emplace_back(name, as_scalar("log_value()", value));
  }
  void log_value(const std::string& name, double value) {
    log_value(name, torch::scalar_tensor(value, torch::kDouble));
  }
  // The same for a value that is summed, such as a number of tokens.
  void log_sum(const std::string& name, double value) {
    current_call().sums.emplace_back(name, torch::scalar_tensor(value, torch::kDouble));
  }

 private:
  friend class ParallelModel;
  virtual void extend_hooks(detail::ModelHooks& /*hooks*/) {}

  static torch::Tensor as_scalar(const std::string& method, const torch::Tensor& value) {
    if (value.numel() != 1)
      detail::reject(method + " requires a tensor with one element, got " + std::to_string(value.numel()));
    return value.detach().clone();
  }

  // evaluate() may call loss() too, and its side results are then ignored.
  detail::LossCall& current_call() const {
    if (call_ != nullptr) return *call_;
    ignored_call_ = {};
    return ignored_call_;
  }

  detail::ModelHooks make_hooks() {
    auto compute_loss = [this](detail::LossCall& call) {
      call_ = &call;
      std::unique_ptr<TorchModel, void (*)(TorchModel*)> reset(
          this, [](TorchModel* model) { model->call_ = nullptr; });
      return loss(detail::sample_tensor(call.batch));
    };
    detail::ModelHooks hooks{module_, blocks_, [this](const Batch& batch) { return prefetch_batch(batch); },
                             compute_loss, [this] { return evaluate(); }};
    extend_hooks(hooks);
    return hooks;
  }

  detail::HostAdapter& host_adapter() {
    if (!host_adapter_) host_adapter_.emplace(make_hooks());
    return *host_adapter_;
  }

  std::shared_ptr<torch::nn::Module> module_;
  std::vector<detail::ModulePointer> blocks_;
  std::optional<detail::HostAdapter> host_adapter_;
  detail::LossCall* call_ = nullptr;
  mutable detail::LossCall ignored_call_;
};

// Copies the trained state dict into a module with the same architecture. Throws InvalidArgument if the
// module lacks one of the tensors or has it with a different shape. Tensors that only the module has keep
// their values, and a warning names them.
inline void copy_into(torch::nn::Module& module, const Result& outcome) {
  if (outcome.parameters.empty())
    detail::reject(
        "the result has no parameters, because return_parameters(false) was set; export its checkpoint "
        "instead");
  auto all = module.named_parameters();
  all.update(module.named_buffers());
  std::set<const void*> filled;
  for (const Parameter& one : outcome.parameters) {
    const torch::Tensor* own = all.find(one.name);
    torch::Tensor trained = to_torch(one.value);
    if (own == nullptr || !own->defined() || detail::real_view(*own).sizes() != trained.sizes())
      detail::reject("the module has no tensor " + one.name + " that matches " + one.value.describe() +
                     "; use the same architecture as the trained module");
    if (at::has_internal_overlap(*own) != at::MemOverlap::Yes) detail::real_view(*own).copy_(trained);
    filled.insert(own->data_ptr());
  }
  for (const auto& entry : all) {
    const torch::Tensor& tensor = entry.value();
    if (tensor.defined() && (tensor.layout() != torch::kStrided || !filled.contains(tensor.data_ptr())))
      std::fprintf(stderr, "copy_into: the result has no tensor %s, which keeps its values\n",
                   entry.key().c_str());
  }
}

}  // namespace troupe::train
