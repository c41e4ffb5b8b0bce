// Decides whether a decoder can be divided in a given way, and which layers each stage gets.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

#include "troupe/architecture.h"

namespace troupe::finetune {

std::string find_layout_problem(const Architecture& config, const train::ParallelLayout& layout,
                                const DecoderPlan& plan) {
  for (auto [name, size] : {std::pair("num_key_value_heads", config.kv_heads),
                            {"intermediate_size", config.intermediate_size},
                            {"vocab_size", config.vocab_size}}) {
    if (layout.tensor > size)
      return fmt::format("tensor must be at most the model's {} ({}), got {}", name, size, layout.tensor);
  }
  if (config.experts == 0 && layout.expert > 1)
    return fmt::format("expert must be 1, because a {} model has no experts, got {}", config.model_type,
                       layout.expert);
  if (config.experts % layout.expert != 0)
    return fmt::format("expert must divide the model's {} experts, got {}", config.experts, layout.expert);
  if (config.experts == 0 && plan.router_aux_loss_coef > 0)
    return fmt::format("router_aux_loss_coef must be 0, because a {} model has no experts, got {}",
                       config.model_type, plan.router_aux_loss_coef);
  bool divides_context = layout.context > 1 || layout.flexible_context;
  if (divides_context && plan.attention == ContextAttention::ring && config.attention_dropout > 0)
    return fmt::format("ring attention requires a model whose attention_dropout is 0, got {}; use ulysses",
                       config.attention_dropout);
  const std::vector<std::int64_t>& counts = plan.layers_per_stage;
  if (counts.empty() && layout.stages() > config.layers)
    return fmt::format("pipeline x stages_per_rank must be at most the model's {} layers, got {}",
                       config.layers, layout.stages());
  if (!counts.empty() && (counts.size() != layout.stages() || std::ranges::min(counts) < 0 ||
                          std::reduce(counts.begin(), counts.end()) != config.layers))
    return fmt::format("layers_per_stage must have {} numbers that add up to the model's {} layers, got [{}]",
                       layout.stages(), config.layers, fmt::join(counts, ", "));
  return {};
}

std::vector<std::int64_t> first_layers_of_stages(const Architecture& config,
                                                 const train::ParallelLayout& layout,
                                                 const DecoderPlan& plan) {
  if (plan.layers_per_stage.empty()) return train::split_evenly(config.layers, layout.stages());
  std::vector<std::int64_t> first = {0};
  for (std::int64_t count : plan.layers_per_stage) first.push_back(first.back() + count);
  return first;
}

}  // namespace troupe::finetune
