// Connects a TorchModel to the code that trains it. Thread: the rank's, except for `prefetch` and
// `sequence_length`.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/flexsp.h"
#include "troupe/torch_engine/deferred.h"
#include "troupe/torch_engine/stage_link.h"
#include "troupe/torch_engine/versions.h"
#include "troupe/train_model.h"

namespace troupe::train::detail {

// The inputs and the side results of one call of TorchModel::loss(). Numbers are tensors, so that those on a
// GPU can be read together.
struct LossCall {
  Batch batch;
  TensorList data;
  at::Tensor weight = {};  // Undefined for the number of samples.
  std::vector<std::pair<std::string, at::Tensor>> values = {}, sums = {};
  std::uint32_t stage = 0;
  at::Tensor input = {}, auxiliary_loss = {};  // Of a stage of a pipeline.
};

// Lets the ranks of an undivided model share an evaluation. The engine sets the last three members before
// each one.
struct EvaluationShare {
  bool is_wanted = false;
  std::uint32_t rank = 0, ranks = 1;
  std::function<void(const at::Tensor&)> sum = [](const at::Tensor&) {};  // Over all ranks, in place.
};

struct ModelHooks {
  ModulePointer module;
  std::vector<ModulePointer> blocks;
  std::function<TensorList(const Batch&)> prefetch;
  std::function<at::Tensor(LossCall&)> loss;
  std::function<Metrics()> evaluate;
  // A ParallelModel replaces the remaining members.
  std::shared_ptr<DeviceMesh> mesh = std::make_shared<DeviceMesh>();
  std::shared_ptr<StageLink> link = std::make_shared<StageLink>(mesh);
  std::function<std::int64_t(std::uint64_t sample)> sequence_length = {};
  std::function<SequenceCostModel()> sequence_costs = {};
  std::shared_ptr<EvaluationShare> evaluation = std::make_shared<EvaluationShare>();
};

inline at::Tensor sample_tensor(const Batch& batch) {
  return at::tensor(std::vector<std::int64_t>(batch.samples.begin(), batch.samples.end()), at::kLong);
}

}  // namespace troupe::train::detail
