// Estimates the memory and the step time of `troupe train`. docs/design/parallelism.md has the model. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "actors/finetune/planner/hardware.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct Workload {
  Architecture decoder;
  std::optional<LoraConfig> lora = {};  // It must list its targets.
  Precision precision = Precision::f32;
  std::uint32_t batch_size = 1;
  std::int64_t row_tokens = 1;  // Each row counts as one document, and all of its tokens as targets.
};

// The settings that the planner chooses.
struct Strategy {
  ParallelConfig parallel;
  std::uint32_t gradient_accumulation = 1;
  bool activation_checkpointing = false;
};

// Throws InvalidArgument for an unknown target of LoRA.
Workload workload_of(const Config& config, const Architecture& architecture, std::int64_t row_tokens);
Strategy strategy_of(const Config& config);

struct Estimate {
  // In bytes, on the rank that needs the most.
  double state_memory = 0, activation_memory = 0, other_memory = 0;
  double step_seconds = 0;
  double communication_seconds = 0,
         bubble_seconds = 0;  // The parts of the step in which a rank does not compute.

  double memory() const { return state_memory + activation_memory + other_memory; }
  // The range in which most published runs lie. Networks vary more than kernels.
  double low_step_seconds() const {
    return 0.8 * (step_seconds - communication_seconds) + communication_seconds / 2;
  }
  double high_step_seconds() const {
    return 1.25 * (step_seconds - communication_seconds) + 2 * communication_seconds;
  }
};

// The strategy must be possible for the workload. A flexible context is estimated as a fixed one.
Estimate estimate(const Workload& workload, const Strategy& strategy, const Hardware& hardware);

// Returns the bytes of weights, gradients and Adam's state on each rank (Rajbhandari et al., 2020).
double model_state_bytes(double parameters, std::uint32_t ranks, std::uint32_t zero_stage,
                         Precision precision);
double count_parameters(const Architecture& decoder);
// The convention of torchtitan, which ignores that attention is causal: 6 per active parameter outside of the
// input embedding, plus 12 x layers x attention width x tokens, where a window limits the tokens.
double conventional_flops_per_token(const Architecture& decoder, std::int64_t row_tokens);

}  // namespace troupe::finetune
