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
// The module can be on a GPU or use another floating-point type. In both cases the optimizer updates an f32
// copy of the parameters in CPU memory. Frozen parameters are not trained.
//
// Random values, including the initial parameters, come from torch's generator, which the trainer seeds. The
// running means and variances of BatchNorm are synchronized across ranks; other buffers are local to each
// rank. The module is in train() mode during loss() and the backward pass, and in eval() mode otherwise.
//
// Ownership, threading and errors are the same as for Model. Link troupe::train and troupe::torch.
#pragma once

#include <torch/torch.h>

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "troupe/errors.h"
#include "troupe/torch.h"
#include "troupe/train.h"

namespace troupe::train {

class TorchModel : public Model {
 public:
  explicit TorchModel(std::shared_ptr<torch::nn::Module> module) : module_(std::move(module)) {
    torch::set_num_threads(1);  // Several ranks may share a machine.
  }

  static void seed_construction(std::uint64_t seed) { torch::manual_seed(seed); }

  // Returns the sum (not the mean) of the losses of a batch. `samples` holds the sample indices as int64.
  virtual torch::Tensor loss(const torch::Tensor& samples) = 0;

  std::vector<Parameter> parameters() override {
    if (parts_.empty()) find_parts();
    std::vector<Parameter> all;
    for (const Part& part : parts_) all.push_back({part.name, from_torch(part.kept), part.is_learnt});
    return all;
  }

  void parameters_changed() override {
    for (Part& part : parts_)
      if (!part.is_shared()) part.own.detach().copy_(part.kept);
  }

  double gradients(const Batch& batch, const std::vector<Tensor>& sums) override {
    for (std::size_t i = 0; i < parts_.size(); ++i)
      if (parts_[i].is_shared()) parts_[i].own.mutable_grad() = to_torch(sums[i]);
    module_->train();
    torch::manual_seed(batch.seed);
    std::vector<std::int64_t> samples(batch.samples.begin(), batch.samples.end());
    torch::Tensor sum = loss(torch::tensor(samples));
    sum.backward();
    module_->eval();
    for (std::size_t i = 0; i < parts_.size(); ++i) parts_[i].collect(sums[i], samples.size());
    return sum.item<double>();
  }

 private:
  struct Part {
    std::string name;
    torch::Tensor own, kept;  // The module's tensor, and the trainer's f32 tensor on the CPU.
    bool is_learnt;

    bool is_shared() const { return own.is_alias_of(kept); }
    void collect(const Tensor& sum, std::size_t samples) {
      if (!is_learnt) {
        // Only the optimizer step changes a buffer, so the result does not depend on which rank had the
        // samples.
        auto before = kept.to(own.options());
        to_torch(sum).add_((own - before).to(kept.options()), static_cast<double>(samples));
        own.copy_(before);
      } else if (!is_shared() && own.grad().defined()) {
        to_torch(sum).add_(own.grad().to(torch::kCPU, torch::kFloat));
      }
      own.mutable_grad().reset();  // The gradient may alias the caller's memory.
    }
  };

  void find_parts() {
    std::set<const void*> seen;  // Layers may share a tensor.
    auto add = [&](const std::string& name, const torch::Tensor& own, bool is_learnt) {
      if (!seen.insert(own.unsafeGetTensorImpl()).second) return;
      auto kept = own.detach().to(torch::kCPU, torch::kFloat).contiguous();
      parts_.push_back({name, own, is_learnt ? kept : kept.clone(), is_learnt});
    };
    for (const auto& one : module_->named_parameters())
      if (one.value().requires_grad()) add(one.key(), one.value(), true);  // Skips frozen parameters.
    for (const auto& one : module_->named_buffers())
      if (one.key().ends_with("running_mean") || one.key().ends_with("running_var"))
        add(one.key(), one.value(), false);
    module_->eval();
  }

  std::shared_ptr<torch::nn::Module> module_;
  std::vector<Part> parts_;
};

// Copies the trained parameters and BatchNorm statistics into a module with the same architecture. Throws
// InvalidArgument if the module lacks one of the tensors or has it with a different shape.
inline void copy_into(torch::nn::Module& module, const Outcome& outcome) {
  auto all = module.named_parameters();
  all.update(module.named_buffers());
  for (const Parameter& one : outcome.parameters) {
    const torch::Tensor *own = all.find(one.name), trained = to_torch(one.value);
    if (own == nullptr || own->sizes() != trained.sizes())
      throw_failure(Error(ErrorKind::invalid_argument,
                          "the module has no tensor " + one.name + " that matches " + one.value.describe() +
                              "; use the same architecture as the trained module"));
    own->detach().copy_(trained);
  }
}

}  // namespace troupe::train
