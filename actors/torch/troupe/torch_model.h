// Trains a module of libtorch: what derives from this says how large the loss of some samples is.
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
//   auto outcome = troupe::train::Trainer().ranks(2).epochs(40).run<Digits>(path);
//
// The module may lie on a GPU, or have another floating type: then steps are taken on a copy of f32 in memory
// of the CPU. What is random, the first parameters too, comes from torch's generator, which is seeded. The
// running means and variances of BatchNorm belong to the one state; other buffers are each rank's own.
// Outside of loss() the module is in eval(). Owner, thread and errors: as Model. Link troupe::train and
// troupe_torch.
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
    torch::set_num_threads(1);  // ranks share the machine
  }

  static void seed_construction(std::uint64_t seed) { torch::manual_seed(seed); }

  // Summed over the samples, whose numbers are given as i64.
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
    torch::Tensor own, kept;  // the module's, and the trainer's
    bool is_learnt;

    bool is_shared() const { return own.is_alias_of(kept); }
    void collect(const Tensor& sum, std::size_t samples) {
      if (!is_learnt) {  // only a step changes it, so that it does not matter who has computed what
        auto before = kept.to(own.options());
        to_torch(sum).add_((own - before).to(kept.options()), static_cast<double>(samples));
        own.copy_(before);
      } else if (!is_shared() && own.grad().defined()) {
        to_torch(sum).add_(own.grad().to(torch::kCPU, torch::kFloat));
      }
      own.mutable_grad().reset();  // the memory may be the caller's
    }
  };

  void find_parts() {
    std::set<const void*> seen;  // layers may share a tensor
    auto add = [&](const std::string& name, const torch::Tensor& own, bool is_learnt) {
      if (!seen.insert(own.unsafeGetTensorImpl()).second) return;
      auto kept = own.detach().to(torch::kCPU, torch::kFloat).contiguous();
      parts_.push_back({name, own, is_learnt ? kept : kept.clone(), is_learnt});
    };
    for (const auto& one : module_->named_parameters())
      if (one.value().requires_grad()) add(one.key(), one.value(), true);  // frozen ones stay as they are
    for (const auto& one : module_->named_buffers())
      if (one.key().ends_with("running_mean") || one.key().ends_with("running_var"))
        add(one.key(), one.value(), false);
    module_->eval();
  }

  std::shared_ptr<torch::nn::Module> module_;
  std::vector<Part> parts_;
};

// Gives a module like the trained one what has come of that. InvalidArgument: it is another.
inline void copy_into(torch::nn::Module& module, const Outcome& outcome) {
  auto all = module.named_parameters();
  all.update(module.named_buffers());
  for (const Parameter& one : outcome.parameters) {
    const torch::Tensor *own = all.find(one.name), trained = to_torch(one.value);
    if (own == nullptr || own->sizes() != trained.sizes())
      throw_failure(Error(ErrorKind::invalid_argument, "the module has no " + one.name + " like " +
                                                           one.value.describe() +
                                                           ": make it as the trained one was made"));
    own->detach().copy_(trained);
  }
}

}  // namespace troupe::train
