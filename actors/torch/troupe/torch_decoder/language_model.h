// Trains a Decoder to predict the next token of prepared rows.
//
// Ownership, threads and errors: see TorchModel.
#pragma once

#include <chrono>
#include <numeric>

#include "troupe/data.h"
#include "troupe/finetune.h"
#include "troupe/torch_parallel.h"
#include "troupe/torch_parallel_decoder.h"

namespace troupe::finetune::detail {

inline PackedBatch pack_rows(const data::TrainingBatch& rows) {
  auto ids = rows.tokens.span<const std::int32_t>();
  auto positions = rows.positions.span<const std::int32_t>();
  auto is_used = rows.mask.span<const bool>();
  auto is_target = rows.loss_mask.span<const bool>();
  PackedBatch batch;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (is_used[i]) batch.add(ids[i], positions[i], is_target[i]);
  }
  return batch;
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

class LanguageModel : public train::ParallelModel, public train::detail::Sampler {
 public:
  explicit LanguageModel(const ModelSpec& spec)
      : LanguageModel(spec, std::make_shared<Decoder>(spec.decoder, options_of(spec))) {}

  std::uint64_t samples() const override { return rows_.rows(); }

  torch::Tensor forward_stage(std::uint32_t stage, const torch::Tensor& input,
                              const torch::Tensor& /*samples*/) override {
    // No activation is replicated, so each rank needs dropout masks of its own.
    if (mesh().ranks() > 1)
      at::manual_seed(order::mix(order::mix(current_batch().seed, stage), mesh().rank()));
    PackedBatch batch = pack_rows(rows_.take_for_training(current_batch().samples));
    StageOutput output = decoder_.forward_stage(stage, input, batch);
    if (output.balancing_loss.defined()) add_auxiliary_loss(output.balancing_loss);
    if (!mesh().is_last_stage(stage)) return output.value;
    set_loss_weight(static_cast<double>(output.targets));
    log_value("peak_flops", peak_flops_);
    if (mesh().context().rank() == 0) {
      log_sum("tokens", static_cast<double>(batch.tokens.size()));
      log_sum("flops",
              count_flops(spec_.decoder, spec_.lora.has_value(), batch.lengths, std::ssize(batch.targets)));
    }
    return output.value;
  }

  // The data ranks take turns. They must all run equally often, so the last round has fillers.
  train::Metrics evaluate() override {
    const data::Prepared& validation = validation_rows_.value();
    const train::detail::EvaluationShare& share =
        evaluation_share();  // It has one rank if the mesh has several.
    auto replicas = static_cast<std::uint64_t>(mesh().data().size()) * share.ranks;
    auto replica = static_cast<std::uint64_t>(mesh().data().rank()) + share.rank;
    std::uint64_t size = spec_.micro_batch_size;
    at::Tensor totals = at::zeros({2}, at::kDouble);
    for (std::uint64_t round = 0; round < validation.rows(); round += size * replicas) {
      std::uint64_t begin = round + size * replica;
      bool counts = begin < validation.rows();
      std::vector<std::uint64_t> rows(counts ? std::min(size, validation.rows() - begin) : 1);
      std::iota(rows.begin(), rows.end(), counts ? begin : 0);
      PackedBatch batch = pack_rows(validation.take_for_training(rows));
      StageOutput output;
      at::Tensor loss = run_stages([&](std::uint32_t stage, const at::Tensor& input) {
        output = decoder_.forward_stage(stage, input, batch);
        return output.value;
      });
      if (counts && loss.defined())
        totals += at::tensor({loss.item<double>(), static_cast<double>(output.targets)}, at::kDouble);
    }
    totals = train::all_reduce(mesh().all(), totals);
    share.sum(totals);
    return {{"val_loss", (totals[0] / totals[1]).item<double>()}};
  }

  // Greedy decoding without a cache. All ranks compute the same prompts, and follow one rank's choices, so
  // that they end together.
  train::detail::TokenLists sample() override {
    const SamplePlan& plan = spec_.samples;
    train::detail::TokenLists generated(plan.prompts.size());
    auto start = std::chrono::steady_clock::now();
    while (true) {
      PackedBatch batch;
      std::vector<std::size_t> unfinished;
      for (std::size_t i = 0; i < generated.size(); ++i) {
        const std::vector<std::int64_t>& answer = generated[i];
        if (std::ssize(answer) == plan.max_tokens[i] ||
            (!answer.empty() && std::ranges::count(plan.stop_tokens, answer.back()) > 0))
          continue;
        std::int64_t position = 0;
        for (const auto* part : {&plan.prompts[i], &answer})
          for (std::int64_t token : *part) batch.add(token, position++, false);
        batch.predictors.push_back(std::ssize(batch.tokens) - 1);
        batch.targets.push_back(0);
        unfinished.push_back(i);
      }
      if (unfinished.empty()) return generated;
      at::Tensor next = run_stages([&](std::uint32_t stage, const at::Tensor& input) {
        return decoder_.predict_stage(stage, input, batch);
      });
      // The tokens are followed by a flag that says that the time is over.
      at::Tensor agreed = at::zeros({std::ssize(unfinished) + 1}, at::kLong);
      if (next.defined() && mesh().position().batch == 0 && mesh().position().tensor == 0 &&
          evaluation_share().rank == 0) {
        agreed.slice(0, 0, -1).copy_(next);
        agreed[-1] = std::chrono::steady_clock::now() - start > kMaxSamplingTime ? 1 : 0;
      }
      agreed = train::all_reduce(mesh().all(), agreed);
      evaluation_share().sum(agreed);
      const std::int64_t* values = agreed.data_ptr<std::int64_t>();
      for (std::size_t index : unfinished) generated[index].push_back(*values++);
      if (*values != 0) return generated;
    }
  }

  std::int64_t sequence_length(std::uint64_t sample) const override {
    return std::ranges::count(rows_.take_for_training({&sample, 1}).mask.span<const bool>(), true);
  }

  train::SequenceCostModel sequence_costs() override {
    return estimate_sequence_costs(spec_, mesh().layout(), peak_flops_,
                                   mesh().measure_all_to_all(options_of(spec_).device));
  }

 private:
  static constexpr std::chrono::seconds kMaxSamplingTime{60};

  static at::ScalarType type_of(const ModelSpec& spec) {
    if (spec.precision == Precision::fp16) return at::kHalf;
    return spec.precision == Precision::bf16 ? at::kBFloat16 : at::kFloat;
  }

  // The trainer converts trainable weights to 16 bits itself, and keeps their f32 values.
  static DecoderOptions options_of(const ModelSpec& spec) {
    return {spec.lora, spec.starts_from_random_weights, spec.lora ? type_of(spec) : at::kFloat,
            spec.uses_gpu ? at::Device(at::kCUDA, 0) : at::Device(at::kCPU)};
  }

  LanguageModel(const ModelSpec& spec, const std::shared_ptr<Decoder>& decoder)
      : ParallelModel(decoder),
        spec_(spec),
        decoder_(decoder, mesh(), spec.plan),
        rows_(spec.train_rows),
        peak_flops_(measure_peak_flops(at::TensorOptions(type_of(spec)).device(options_of(spec).device))) {
    if (!spec.validation_rows.empty()) validation_rows_.emplace(spec.validation_rows);
    evaluation_share().is_wanted = true;
    for (const auto& layer : decoder->layers()) add_block(layer);
  }

  ModelSpec spec_;
  ParallelDecoder decoder_;
  data::Prepared rows_;
  std::optional<data::Prepared> validation_rows_;
  double peak_flops_;
};

}  // namespace troupe::finetune::detail
