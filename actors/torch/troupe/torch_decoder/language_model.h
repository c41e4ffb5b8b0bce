// Trains a Decoder to predict the next token of prepared rows.
//
// Ownership, threads and errors: see TorchModel.
#pragma once

#include <chrono>
#include <numeric>

#include "troupe/data.h"
#include "troupe/finetune.h"
#include "troupe/torch_decoder.h"
#include "troupe/torch_model.h"

namespace troupe::finetune::detail {

// Rows without their padding.
struct PackedBatch {
  explicit PackedBatch(const data::TrainingBatch& rows) {
    auto ids = rows.tokens.span<const std::int32_t>();
    auto positions = rows.positions.span<const std::int32_t>();
    auto is_used = rows.mask.span<const bool>();
    auto is_target = rows.loss_mask.span<const bool>();
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (!is_used[i]) continue;
      if (positions[i] == 0) {
        lengths.push_back(0);
      } else if (is_target[i]) {
        predictors.push_back(std::ssize(tokens) - 1);
        targets.push_back(ids[i]);
      }
      tokens.push_back(ids[i]);
      ++lengths.back();
    }
  }

  std::vector<std::int64_t> tokens, lengths;
  std::vector<std::int64_t> predictors, targets;  // The token at each index predicts the target.
};

// Counts the matrix products of the forward and backward passes, without recomputation and adapters
// (Chowdhery et al., 2022, appendix B). Attention counts only the pairs of tokens that the masks allow.
inline double count_flops(const ModelSpec& spec, const PackedBatch& batch) {
  const DecoderConfig& config = spec.decoder;
  std::int64_t per_layer =
      config.hidden_size *
      (2 * (config.heads + config.kv_heads) * config.head_dim + config.experts +
       3 * config.intermediate_size * std::max<std::int64_t>(config.experts_per_token, 1));
  double products =
      static_cast<double>(per_layer * config.layers) * static_cast<double>(batch.tokens.size()) +
      static_cast<double>(config.hidden_size * config.vocab_size) * static_cast<double>(batch.targets.size());
  double pairs = 0;
  for (std::int64_t window : config.windows) {
    for (std::int64_t length : batch.lengths) {
      std::int64_t seen = window > 0 ? std::min(window, length) : length;
      pairs += static_cast<double>(seen * (seen + 1) / 2 + (length - seen) * seen);
    }
  }
  return (spec.lora ? 4 : 6) * products + 12 * pairs * static_cast<double>(config.heads * config.head_dim);
}

// Returns the FLOP/s of the fastest of a few large matrix products.
inline double measure_peak_flops(const at::TensorOptions& options) {
  std::int64_t size = options.device().is_cpu() ? 1024 : 8192;
  at::Tensor matrix = at::ones({size, size}, options);
  matrix = matrix.to(product_type(matrix));
  at::Tensor result = at::empty_like(matrix);
  double peak = 0;
  for (int repetition = 0; repetition < 4; ++repetition) {
    auto start = std::chrono::steady_clock::now();
    at::mm_out(result, matrix, matrix)[0][0].item<double>();  // Reading the value waits for a GPU.
    std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
    peak = std::max(peak, 2 * std::pow(static_cast<double>(size), 3) / time.count());
  }
  return peak;
}

class LanguageModel : public train::TorchModel {
 public:
  explicit LanguageModel(const ModelSpec& spec)
      : LanguageModel(spec, std::make_shared<Decoder>(spec.decoder, options_of(spec))) {}

  std::uint64_t samples() const override { return rows_.rows(); }

  torch::Tensor loss(const torch::Tensor& /*samples*/) override {
    const std::vector<std::uint64_t>& rows = current_batch().samples;
    PackedBatch batch(rows_.take_for_training(rows));
    set_loss_weight(static_cast<double>(batch.targets.size()));
    log_value("rows", static_cast<double>(rows.size()));
    log_value("tokens", static_cast<double>(batch.tokens.size()));
    log_value("flops", count_flops(spec_, batch));
    log_value("peak_flops", peak_flops_);
    return loss_of(batch);
  }

  train::Metrics evaluate() override {
    at::NoGradGuard no_gradients;
    const data::Prepared& validation = validation_rows_.value();
    double sum = 0;
    double count = 0;
    for (std::uint64_t begin = 0; begin < validation.rows(); begin += spec_.micro_batch_size) {
      std::vector<std::uint64_t> rows(
          std::min<std::uint64_t>(spec_.micro_batch_size, validation.rows() - begin));
      std::iota(rows.begin(), rows.end(), begin);
      PackedBatch batch(validation.take_for_training(rows));
      sum += loss_of(batch).item<double>();
      count += static_cast<double>(batch.targets.size());
    }
    return {{"val_loss", sum / count}};
  }

 private:
  static at::ScalarType type_of(const ModelSpec& spec) {
    return spec.precision == Precision::bf16 ? at::kBFloat16 : at::kFloat;
  }

  // The trainer converts trainable weights to bf16 itself, and keeps their f32 values.
  static DecoderOptions options_of(const ModelSpec& spec) {
    return {spec.lora, spec.starts_from_random_weights, spec.lora ? type_of(spec) : at::kFloat,
            spec.uses_gpu ? at::Device(at::kCUDA, 0) : at::Device(at::kCPU)};
  }

  LanguageModel(const ModelSpec& spec, const std::shared_ptr<Decoder>& decoder)
      : TorchModel(decoder),
        spec_(spec),
        decoder_(decoder),
        rows_(spec.train_rows),
        peak_flops_(measure_peak_flops(at::TensorOptions(type_of(spec)).device(options_of(spec).device))) {
    if (!spec.validation_rows.empty()) validation_rows_.emplace(spec.validation_rows);
    for (const auto& layer : decoder->layers()) add_block(layer);
  }

  at::Tensor loss_of(const PackedBatch& batch) {
    at::Tensor hidden = decoder_->forward(at::tensor(batch.tokens, at::kLong), batch.lengths);
    at::Tensor predictors = at::tensor(batch.predictors, at::kLong).to(hidden.device());
    return decoder_->loss(hidden.index_select(0, predictors), at::tensor(batch.targets, at::kLong));
  }

  ModelSpec spec_;
  std::shared_ptr<Decoder> decoder_;
  data::Prepared rows_;
  std::optional<data::Prepared> validation_rows_;
  double peak_flops_;
};

}  // namespace troupe::finetune::detail
