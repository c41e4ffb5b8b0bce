// Adds up the scalars of a step on the device, and then across the ranks. This is the step's only copy to the
// host.
//
// Thread: the rank's. Errors: CollectiveError.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "troupe/detail/train_engine.h"
#include "troupe/torch_engine/model_hooks.h"

namespace troupe::train::detail {

class StepSums {
 public:
  // The flags are reduced with the scalars: afterward, each of them is set if any rank had set it.
  struct Flags {
    std::vector<bool> used, modified;  // By weight.
    bool stops = false;
  };

  // `loss` may be undefined before the last stage. The context ranks share their samples, so only the first
  // of them counts these.
  void add(const at::Tensor& loss, const LossCall& call, bool is_last_stage, bool counts_samples) {
    if (loss.defined()) terms_.push_back({&loss_, loss.detach()});
    for (const auto& [name, value] : call.values) {
      terms_.push_back({&values_[name].sum, value});
      ++values_[name].count;
    }
    for (const auto& [name, value] : call.sums) terms_.push_back({&sums_[name], value});
    if (!is_last_stage) return;
    std::size_t samples = counts_samples ? call.batch.samples.size() : 0;
    if (call.weight.defined())
      terms_.push_back({&weight_, call.weight});
    else
      weight_ += static_cast<double>(samples);
    samples_ += samples;
  }

  // Waits for the device.
  void read(const at::Tensor& squared_norm) {
    terms_.push_back({&squared_norm_, squared_norm});
    TensorList on_device;
    for (const Term& term : terms_) {
      if (!term.value.is_cpu())
        on_device.push_back(term.value.reshape({}).to(squared_norm.device(), at::kDouble));
    }
    at::Tensor copied = on_device.empty() ? at::Tensor() : at::stack(on_device).cpu();
    std::int64_t next = 0;
    for (const Term& term : terms_)
      *term.sum += (term.value.is_cpu() ? term.value : copied[next++]).item<double>();
  }

  // Returns whether all ranks with this position in the pipeline have the same `hash`.
  bool all_reduce(const Topology& topology, const DeviceMesh& mesh, Flags& flags, std::uint64_t hash) {
    if (topology.ranks == 1) return true;
    auto short_hash = static_cast<double>(hash >> 32);
    std::uint32_t stages = mesh.layout().pipeline;
    std::vector<double> numbers(stages);
    numbers[mesh.position().pipeline] = short_hash;
    numbers.insert(numbers.end(), {loss_, weight_, squared_norm_, flags.stops ? 1.0 : 0.0});
    numbers.insert(numbers.end(), flags.used.begin(), flags.used.end());
    numbers.insert(numbers.end(), flags.modified.begin(), flags.modified.end());
    Tensor sums = Tensor::from(std::move(numbers));
    communicate([&] { topology.control.all_reduce(sums).get(); });
    const double* next = sums.span<double>().data();
    bool agree = next[mesh.position().pipeline] * stages == short_hash * topology.ranks;
    next += stages;
    for (double* sum : {&loss_, &weight_, &squared_norm_}) *sum = *next++;
    flags.stops = *next++ > 0;
    for (std::vector<bool>* list : {&flags.used, &flags.modified}) {
      for (auto&& flag : *list) flag = *next++ > 0;
    }
    return agree;
  }

  double squared_norm() const { return squared_norm_; }
  StepTotals totals() const {
    StepTotals totals;
    totals.loss = loss_;
    totals.weight = weight_;
    totals.samples = samples_;
    for (const auto& [name, mean] : values_) totals.values.emplace_back(name, mean.sum / mean.count);
    totals.sums.assign(sums_.begin(), sums_.end());
    return totals;
  }

 private:
  struct Term {
    double* sum;
    at::Tensor value;
  };
  struct Mean {
    double sum = 0, count = 0;
  };

  std::vector<Term> terms_;
  double loss_ = 0, weight_ = 0, squared_norm_ = 0;
  std::map<std::string, Mean> values_;
  std::map<std::string, double> sums_;
  std::uint64_t samples_ = 0;
};

}  // namespace troupe::train::detail
