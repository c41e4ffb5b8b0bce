// Applies tensor, pipeline, context and expert parallelism to a Decoder, for use in a ParallelModel:
//
//   ParallelDecoder parallel(decoder, mesh(), {});                    // In the constructor.
//   auto output = parallel.forward_stage(stage, input, packed_rows);  // In forward_stage().
//
// Requirements: see Decoder. Owner: the model, whose mesh must outlive it. Thread and errors: see DeviceMesh.
#pragma once

#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_decoder.h"
#include "troupe/torch_decoder/sharded_layout.h"
#include "troupe/torch_parallel/tensor_parallel.h"

namespace troupe::finetune {

struct StageOutput {
  at::Tensor value;  // The hidden states. For the last stage, the sum of this rank's cross entropies.
  at::Tensor balancing_loss;  // A term for the sum of the losses. It is undefined if the stage has none.
  std::int64_t targets = 0;   // The number of these cross entropies.
};

class ParallelDecoder {
 public:
  ParallelDecoder(std::shared_ptr<Decoder> decoder, train::DeviceMesh& mesh, DecoderPlan plan)
      : decoder_(std::move(decoder)), mesh_(mesh), plan_(std::move(plan)) {
    if (std::string problem = find_layout_problem(decoder_->config(), mesh.layout(), plan_); !problem.empty())
      train::detail::reject(problem);
    first_layers_ = first_layers_of_stages(decoder_->config(), mesh.layout(), plan_);
    assign_stages();
    mesh.shard(decoder_->embedding(), 0);
    mesh.shard(decoder_->head(), 0);
    for (const auto& layer : decoder_->layers()) {
      for (const auto& entry : layer->named_modules()) place(entry.key(), *entry.value());
    }
  }

  StageOutput forward_stage(std::uint32_t stage, const at::Tensor& input, const PackedBatch& batch) const {
    return run_stage(stage, input, batch, [&](const at::Tensor& hidden, const at::Tensor& targets) {
      return vocabulary().cross_entropy(decoder_->head_matrix(), hidden, targets);
    });
  }

  // Like forward_stage(), but the last stage returns the most likely token of each of the batch's predictors,
  // which are the same on all of its ranks. The batch's targets do not matter.
  at::Tensor predict_stage(std::uint32_t stage, const at::Tensor& input, PackedBatch batch) const {
    std::iota(batch.targets.begin(), batch.targets.end(), 0);
    auto predict = [&](const at::Tensor& hidden, const at::Tensor& places) {
      at::Tensor tokens = at::zeros({std::ssize(batch.targets)}, places.options());
      tokens.index_copy_(0, places, vocabulary().most_likely(decoder_->head_matrix(), hidden));
      return train::all_reduce(mesh_.context(), tokens);
    };
    return run_stage(stage, input, batch, predict).value;
  }

 private:
  detail::Vocabulary vocabulary() const { return {decoder_->config(), mesh_.tensor()}; }

  // The last stage returns `finish(hidden states, targets)` for this context rank's predictors.
  template <class Finish>
  StageOutput run_stage(std::uint32_t stage, const at::Tensor& input, const PackedBatch& batch,
                        Finish finish) const {
    decoder_->check_lengths(batch.lengths, std::ssize(batch.tokens));
    detail::WithoutAutocast explicit_types;
    at::TensorOptions options = stage == 0 ? decoder_->embedding().options() : input.options();
    auto sharded =
        std::make_shared<const detail::ShardedLayout>(batch, decoder_->config().ropes, plan_, mesh_, options);
    std::shared_ptr<const detail::PackedLayout> layout = sharded;
    StageOutput output{input, {}};
    if (stage == 0)
      output.value = vocabulary().embed(decoder_->embedding_matrix(), sharded->own_tokens(batch));
    for (std::int64_t index = first_layers_[stage]; index < first_layers_[stage + 1]; ++index) {
      auto [hidden, imbalance] =
          train::run_block(decoder_->layers()[static_cast<std::size_t>(index)], output.value, layout);
      output.value = hidden;
      if (!imbalance.defined()) continue;
      at::Tensor term =
          imbalance * (plan_.router_aux_loss_coef / static_cast<double>(decoder_->config().layers));
      output.balancing_loss = output.balancing_loss.defined() ? output.balancing_loss + term : term;
    }
    if (!mesh_.is_last_stage(stage)) return output;
    auto [rows, targets] = sharded->own_targets(batch);
    output.value =
        finish(layout->enter_sublayer(decoder_->normalize(output.value)).index_select(0, rows), targets);
    output.targets = targets.size(0);
    return output;
  }

  void assign_stages() {
    std::uint32_t last = mesh_.layout().stages() - 1;
    mesh_.assign_to_stage(decoder_->embedding(), 0);
    for (std::uint32_t stage = 0; stage <= last; ++stage) {
      for (std::int64_t index = first_layers_[stage]; index < first_layers_[stage + 1]; ++index)
        mesh_.assign_to_stage(*decoder_->layers()[static_cast<std::size_t>(index)], stage);
    }
    mesh_.assign_to_stage(decoder_->final_norm(), last);
    mesh_.assign_to_stage(decoder_->head(), last);
    if (decoder_->config().trained_tokens.empty()) return;
    mesh_.assign_to_stage(decoder_->embedding_matrix().trained_rows, 0);
    mesh_.assign_to_stage(decoder_->head_matrix().trained_rows, last);
  }

  // The first projections of each sublayer are column-parallel, and its last one is row-parallel. A key head
  // stays on one rank with its query heads.
  void place(const std::string& path, torch::nn::Module& module) {
    const Architecture& config = decoder_->config();
    std::string name = path.substr(path.rfind('.') + 1);
    if (path.find(".experts.") != std::string::npos && module.as<detail::FeedForward>() != nullptr)
      mesh_.assign_expert(module, std::stoll(name), config.experts);
    std::int64_t unit = 1;
    if (name.starts_with("k_") || name.starts_with("v_")) unit = config.head_dim;
    if (name.starts_with("q_") || name.starts_with("o_"))
      unit = config.head_dim * config.heads / config.kv_heads;
    if (name.ends_with("_norm") && decoder_->config().query_key_norm == QueryKeyNorm::all_heads)
      mesh_.shard(module.parameters().front(), 0, unit);
    auto* projection = module.as<detail::Projection>();
    if (projection == nullptr) return;
    bool is_row_parallel = name == "o_proj" || name == "down_proj" || name == "w2";
    for (const auto& parameter : module.named_parameters()) {
      if (is_row_parallel && (parameter.key() == "weight" || parameter.key() == "lora_A"))
        mesh_.shard(parameter.value(), 1, unit);
      if (!is_row_parallel && parameter.key() != "lora_A") mesh_.shard(parameter.value(), 0, unit);
    }
    if (is_row_parallel) projection->set_bias_share(1.0 / mesh_.layout().tensor);
  }

  std::shared_ptr<Decoder> decoder_;
  train::DeviceMesh& mesh_;
  DecoderPlan plan_;
  std::vector<std::int64_t> first_layers_;
};

}  // namespace troupe::finetune
