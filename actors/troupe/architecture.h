// The architecture of a decoder as a combination of options: Llama, Mistral, Mixtral, Qwen 2 and 3, Gemma 2
// and 3, Phi 3 and 4, SmolLM3, OLMo 2 and Granite. Link troupe::finetune. The libtorch module is in
// <troupe/torch_decoder.h>.
//
// Plain data, which any thread may use. Errors: InvalidArgument and NotFound, which name the file and key.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "troupe/parallel.h"
#include "troupe/tensor.h"

namespace troupe::finetune {

// Rotary position embeddings (Su et al., 2021).
struct Rope {
  std::vector<float> frequencies;  // In radians per position. They rotate twice as many features of a head.
  double amplitude = 1;
  // LongRoPE (Ding et al., 2024) has other frequencies for documents of more than `short_length` tokens.
  std::vector<float> long_frequencies = {};
  std::int64_t short_length = 0;
};

enum class SublayerNorm : std::uint8_t { before, after, both };
enum class QueryKeyNorm : std::uint8_t { none, each_head, all_heads };

struct Architecture {
  // Reads the config.json of a Hugging Face model. Rejects other architectures, and every option that the
  // decoder would not compute as transformers does.
  static Architecture load(const std::string& directory);

  std::string model_type;
  std::int64_t vocab_size = 0, hidden_size = 0, intermediate_size = 0;
  std::int64_t layers = 0, heads = 0, kv_heads = 0, head_dim = 0, max_positions = 0;
  std::int64_t experts = 0, experts_per_token = 0;  // Both are 0 for a dense model.
  std::int64_t pad_token = -1;                      // Its embedding gets no gradient. -1 stands for none.
  bool qkv_bias = false, output_bias = false, mlp_bias = false, ties_embeddings = false;
  double norm_epsilon = 0, attention_dropout = 0, initializer_range = 0;
  // For each layer, the number of tokens that a token attends to, including itself. 0 is unlimited.
  std::vector<std::int64_t> windows;
  std::vector<Rope> ropes;
  std::vector<std::size_t> rope_of_layer;  // Indices of `ropes`.
  SublayerNorm sublayer_norm = SublayerNorm::before;
  QueryKeyNorm query_key_norm = QueryKeyNorm::none;
  double norm_offset = 0;  // It is added to the weights of the norms.
  bool uses_gelu = false;  // The tanh approximation, instead of SiLU.
  // The scale of the queries applies in addition to 1 / sqrt(head_dim).
  double embedding_scale = 1, query_scale = 1, residual_scale = 1, logit_scale = 1;
  double attention_cap = 0, logit_cap = 0;  // Unless it is 0, a cap c turns x into c * tanh(x / c).
  bool normalizes_routing = true;           // Whether the weights of a token's experts add up to 1.
  // The files have qkv_proj and gate_up_proj. The decoder has their parts, whose adapters share the matrix A.
  bool fuses_projections = false;
  bool has_mixtral_names = false;  // block_sparse_moe with w1, w2 and w3.
  // With LoRA, the rows of these tokens in the embedding and the output layer are trained. Ascending.
  std::vector<std::int64_t> trained_tokens = {};
};

// Low-rank adaptation (Hu et al., 2021): a frozen weight W acts as W + alpha / rank * B A.
struct LoraConfig {
  std::int64_t rank = 8;
  std::optional<double> alpha = {};
  double dropout = 0;
  // Names of linear layers, such as "q_proj". The default is all of lora_targets().
  std::vector<std::string> targets = {};

  // Only a run of <troupe/torch_finetune.h> uses these.
  std::vector<std::string> train_tokens =
      {};                                // Their embeddings are trained too, as are those of new tokens.
  bool trains_untrained_tokens = false;  // Also those of the stop tokens, and of untrained special tokens.
  std::string adapter = {};              // The directory of a peft adapter to start from.
  bool merges = true;                    // Whether the run also writes the whole model.

  double alpha_or_default() const { return alpha.value_or(2 * static_cast<double>(rank)); }
};

enum class ContextAttention : std::uint8_t { ulysses, ring };

// The choices of a ParallelDecoder beyond the sizes of the mesh.
struct DecoderPlan {
  ContextAttention attention = ContextAttention::ulysses;
  std::vector<std::int64_t> layers_per_stage =
      {};  // By default, the earlier stages get the remaining layers.
  // The factor of the load balancing loss, which is averaged over the layers and the documents.
  double router_aux_loss_coef = 0;
};

// Returns why the decoder cannot be divided in this way, or an empty string.
std::string find_layout_problem(const Architecture& config, const train::ParallelLayout& layout,
                                const DecoderPlan& plan);
// Returns the first layer of each stage, followed by the number of layers.
std::vector<std::int64_t> first_layers_of_stages(const Architecture& config,
                                                 const train::ParallelLayout& layout,
                                                 const DecoderPlan& plan);

// Counts the matrix products of the forward and backward passes over documents of these lengths, without
// recomputation and adapters (Chowdhery et al., 2022, appendix B). Attention counts only the pairs of tokens
// that the masks allow, and the output layer only the `targets`.
double count_flops(const Architecture& config, bool has_frozen_weights,
                   const std::vector<std::int64_t>& lengths, std::int64_t targets);

// Returns the names of the layers that can have adapters. They do not include experts.
std::vector<std::string> lora_targets(const Architecture& config);

// Returns the layer that has this projection in the model's files, such as qkv_proj for k_proj.
std::string stored_projection(const Architecture& config, const std::string& name);

// Calls `use` with each named tensor of a model's files, or parameter of its Decoder, as a CPU tensor in the
// stored type.
void read_weights(const std::string& directory, const std::vector<std::string>& names,
                  const std::function<void(const std::string& name, const Tensor& values)>& use);

}  // namespace troupe::finetune
