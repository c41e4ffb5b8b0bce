#include "actors/finetune/model/families.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "actors/finetune/model/rope.h"

namespace troupe::finetune {
namespace {

using Layers = std::function<bool(std::size_t layer)>;

bool every_layer(std::size_t /*layer*/) { return true; }

void set_windows(const ConfigKeys& keys, Architecture& config, const Layers& slides) {
  for (std::size_t i = 0; i < config.windows.size(); ++i)
    config.windows[i] = keys.has("sliding_window") && slides(i) ? keys.size("sliding_window") : 0;
}

// Returns the layers that layer_types marks as sliding, or `otherwise` without that key.
Layers sliding_layers(const ConfigKeys& keys, const Architecture& config, const Layers& otherwise) {
  if (!keys.has("layer_types")) return otherwise;
  const Json& types = keys.object["layer_types"];
  auto is_known = [](const Json& type) { return type == "full_attention" || type == "sliding_attention"; };
  if (!types.is_array() || types.size() != config.windows.size() ||
      !std::all_of(types.begin(), types.end(), is_known))
    keys.fail("layer_types", "full_attention or sliding_attention for each layer");
  return [&types](std::size_t layer) { return types[layer] == "sliding_attention"; };
}

void read_attention_bias(const ConfigKeys& keys, Architecture& config) {
  config.qkv_bias = config.output_bias = keys.flag("attention_bias");
}

void read_experts(const ConfigKeys& keys, Architecture& config, const char* count_key) {
  config.experts = keys.size(count_key);
  config.experts_per_token = keys.size("num_experts_per_tok");
  if (config.experts_per_token > config.experts)
    keys.fail("num_experts_per_tok", fmt::format("at most {}", count_key));
}

void llama(const ConfigKeys& keys, Architecture& config) {
  read_attention_bias(keys, config);
  config.mlp_bias = keys.flag("mlp_bias");
}

void mistral(const ConfigKeys& keys, Architecture& config) {
  set_windows(keys, config, sliding_layers(keys, config, every_layer));
}

void mixtral(const ConfigKeys& keys, Architecture& config) {
  keys.require_default("router_jitter_noise", 0);
  read_experts(keys, config, "num_local_experts");
  set_windows(keys, config, every_layer);
  config.has_mixtral_names = true;
}

void qwen2(const ConfigKeys& keys, Architecture& config) {
  config.qkv_bias = true;
  auto is_late = [&](std::size_t layer) {
    return static_cast<double>(layer) >= keys.number("max_window_layers", 28);
  };
  if (keys.flag("use_sliding_window")) set_windows(keys, config, sliding_layers(keys, config, is_late));
}

void qwen3(const ConfigKeys& keys, Architecture& config) {
  qwen2(keys, config);
  read_attention_bias(keys, config);
  config.query_key_norm = QueryKeyNorm::each_head;
}

void qwen3_moe(const ConfigKeys& keys, Architecture& config) {
  qwen3(keys, config);
  if (keys.flag("use_sliding_window")) set_windows(keys, config, every_layer);
  keys.require_default("decoder_sparse_step", 1);
  keys.require_default("mlp_only_layers", Json::array());
  read_experts(keys, config, keys.has("num_local_experts") ? "num_local_experts" : "num_experts");
  config.intermediate_size = keys.size("moe_intermediate_size");
  config.normalizes_routing = keys.flag("norm_topk_prob");
}

// Returns the layers with a window. By default, those are all but each `period`-th.
Layers gemma(const ConfigKeys& keys, Architecture& config, std::int64_t period) {
  keys.require_default("use_bidirectional_attention", false);
  keys.require_default("hidden_activation", "gelu_pytorch_tanh");
  read_attention_bias(keys, config);
  config.uses_gelu = true;
  config.sublayer_norm = SublayerNorm::both;
  config.norm_offset = 1;
  config.embedding_scale = std::sqrt(config.hidden_size);
  config.query_scale =
      std::sqrt(static_cast<double>(config.head_dim) / keys.positive("query_pre_attn_scalar"));
  config.logit_cap = keys.positive("final_logit_softcapping", 0);
  Layers slides = sliding_layers(keys, config, [period](std::size_t layer) {
    return (layer + 1) % static_cast<std::size_t>(period) != 0;
  });
  set_windows(keys, config, slides);
  return slides;
}

void gemma2(const ConfigKeys& keys, Architecture& config) {
  gemma(keys, config, 2);
  config.attention_cap = keys.positive("attn_logit_softcapping", 0);
  if (config.attention_cap > 0) keys.require_default("attention_dropout", 0);
}

// The layers with a window have a RoPE of their own.
void gemma3(const ConfigKeys& keys, Architecture& config) {
  keys.require_default("attn_logit_softcapping", nullptr);
  Layers slides = gemma(keys, config, keys.size("sliding_window_pattern", 6));
  config.query_key_norm = QueryKeyNorm::each_head;
  Json local = {{"rope_theta", keys.number("rope_local_base_freq", 1e4)}};
  const Json given = keys.has("rope_parameters") ? keys.object["rope_parameters"] : Json::object();
  if (given.contains("sliding_attention") && given["sliding_attention"].is_object())
    local.update(given["sliding_attention"]);
  config.ropes.push_back(read_rope(keys, {local, keys.file + ": rope_parameters"}, config));
  for (std::size_t i = 0; i < config.rope_of_layer.size(); ++i) config.rope_of_layer[i] = slides(i) ? 1 : 0;
}

void phi3(const ConfigKeys& keys, Architecture& config) {
  keys.require_default("resid_pdrop", 0);
  config.fuses_projections = true;
  set_windows(keys, config, every_layer);
}

// Despite its name, no_rope_layers has 1 for the layers with RoPE.
void smollm3(const ConfigKeys& keys, Architecture& config) {
  llama(keys, config);
  const Json listed = keys.object.value("no_rope_layers", Json());
  if (!listed.is_null() &&
      (!listed.is_array() || listed.size() < config.windows.size() ||
       !std::all_of(listed.begin(), listed.end(), [](const Json& one) { return one.is_number(); })))
    keys.fail("no_rope_layers", "0 or 1 for each layer");
  auto period = static_cast<std::size_t>(keys.size("no_rope_layer_interval", 4));
  auto lacks_rope = [&](std::size_t i) { return listed.is_null() ? (i + 1) % period == 0 : listed[i] == 0; };
  config.ropes.emplace_back();
  for (std::size_t i = 0; i < config.rope_of_layer.size(); ++i)
    config.rope_of_layer[i] = lacks_rope(i) ? 1 : 0;
  set_windows(keys, config, sliding_layers(keys, config, [&](std::size_t i) {
                return keys.flag("use_sliding_window") && lacks_rope(i);
              }));
}

void olmo2(const ConfigKeys& keys, Architecture& config) {
  read_attention_bias(keys, config);
  config.sublayer_norm = SublayerNorm::after;
  config.query_key_norm = QueryKeyNorm::all_heads;
}

void granite(const ConfigKeys& keys, Architecture& config) {
  llama(keys, config);
  config.embedding_scale = keys.positive("embedding_multiplier", 1);
  config.query_scale = keys.positive("attention_multiplier", 1) * std::sqrt(config.head_dim);
  config.residual_scale = keys.positive("residual_multiplier", 1);
  config.logit_scale = 1 / keys.positive("logits_scaling", 1);
}

constexpr const char* kMistralDefaults =
    R"({"num_key_value_heads": 8, "max_position_embeddings": 131072, "sliding_window": 4096})";

constexpr Family kFamilies[] = {
    {"llama", "LlamaForCausalLM", "{}", llama},
    {"mistral", "MistralForCausalLM", kMistralDefaults, mistral},
    {"ministral", "MinistralForCausalLM", kMistralDefaults, mistral},
    {"mixtral", "MixtralForCausalLM",
     R"({"num_key_value_heads": 8, "max_position_embeddings": 131072, "rms_norm_eps": 1e-5, "rope_theta": 1e6,
         "num_local_experts": 8, "num_experts_per_tok": 2})",
     mixtral},
    {"qwen2", "Qwen2ForCausalLM",
     R"({"num_key_value_heads": 32, "max_position_embeddings": 32768, "sliding_window": 4096})", qwen2},
    {"qwen3", "Qwen3ForCausalLM",
     R"({"num_key_value_heads": 32, "head_dim": 128, "max_position_embeddings": 32768, "sliding_window": 4096})",
     qwen3},
    {"qwen3_moe", "Qwen3MoeForCausalLM",
     R"({"num_key_value_heads": 4, "max_position_embeddings": 32768, "sliding_window": 4096,
         "moe_intermediate_size": 768, "num_experts": 128, "num_experts_per_tok": 8})",
     qwen3_moe},
    {"gemma2", "Gemma2ForCausalLM",
     R"({"num_key_value_heads": 4, "head_dim": 256, "max_position_embeddings": 8192, "pad_token_id": 0,
         "tie_word_embeddings": true, "query_pre_attn_scalar": 256, "sliding_window": 4096,
         "final_logit_softcapping": 30, "attn_logit_softcapping": 50})",
     gemma2},
    {"gemma3_text", "Gemma3ForCausalLM",
     R"({"vocab_size": 262208, "num_attention_heads": 8, "num_key_value_heads": 4, "head_dim": 256,
         "max_position_embeddings": 131072, "pad_token_id": 0, "tie_word_embeddings": true,
         "query_pre_attn_scalar": 256, "sliding_window": 4096, "rope_theta": 1e6})",
     gemma3},
    {.model_type = "phi3",
     .model_class = "Phi3ForCausalLM",
     .defaults =
         R"({"max_position_embeddings": 4096, "original_max_position_embeddings": 4096, "rms_norm_eps": 1e-5,
         "pad_token_id": 32000})",
     .describe = phi3,
     .supports_partial_rope = true,
     .has_obsolete_auto_map = true},
    {"smollm3", "SmolLM3ForCausalLM",
     R"({"num_key_value_heads": 4, "max_position_embeddings": 32768, "pad_token_id": 128004,
         "tie_word_embeddings": true, "rope_theta": 2e6})",
     smollm3},
    {"olmo2", "Olmo2ForCausalLM", R"({"pad_token_id": 1, "rms_norm_eps": 1e-5})", olmo2},
    {"granite", "GraniteForCausalLM", "{}", granite},
};

}  // namespace

std::span<const Family> families() { return kFamilies; }

const Family* find_family(const std::string& model_type) {
  const auto* found =
      std::ranges::find_if(kFamilies, [&](const Family& one) { return one.model_type == model_type; });
  return found == std::end(kFamilies) ? nullptr : found;
}

Json read_text_config(const std::string& directory, bool* has_vision) {
  Json whole = read_json_object(std::filesystem::path(directory) / "config.json");
  bool is_wrapper =
      whole.value("model_type", Json()) == "gemma3" && whole.value("text_config", Json()).is_object();
  if (has_vision != nullptr) *has_vision = is_wrapper;
  if (!is_wrapper) return whole;
  Json text = whole["text_config"];
  text["model_type"] = "gemma3_text";
  for (const char* key : {"eos_token_id", "quantization_config", "tie_word_embeddings"}) {
    if (whole.contains(key)) text[key] = whole[key];
  }
  return text;
}

}  // namespace troupe::finetune
