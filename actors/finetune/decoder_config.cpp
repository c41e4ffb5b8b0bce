#include "troupe/decoder_config.h"
#include "actors/support/checked.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <numbers>

#include "actors/finetune/files.h"

namespace troupe::finetune {
namespace {

// One object of config.json. A null value counts as absent.
struct ConfigKeys {
  const Json& object;
  std::string file;

  bool has(const char* key) const { return object.contains(key) && !object[key].is_null(); }
  [[noreturn]] void fail(const char* key, const std::string& allowed) const {
    throw_invalid("{}: {} must be {}, got {}", file, key, allowed,
                  has(key) ? object[key].dump().substr(0, 200) : "nothing");
  }
  std::int64_t size(const char* key, std::int64_t otherwise = 0) const {
    constexpr std::int64_t kMax = 1 << 30;
    if (!has(key) && otherwise > 0) return otherwise;
    if (!has(key) || !object[key].is_number_integer() || object[key] < 1 || object[key] > kMax)
      fail(key, fmt::format("an integer from 1 to {}", kMax));
    return object[key];
  }
  double number(const char* key, double otherwise = -1) const {
    if (!has(key) && otherwise >= 0) return otherwise;
    if (!has(key) || !object[key].is_number() || object[key] < 0) fail(key, "a number >= 0");
    return object[key];
  }
  bool flag(const char* key, bool otherwise = false) const {
    if (has(key) && !object[key].is_boolean()) fail(key, "true or false");
    return has(key) ? object[key].get<bool>() : otherwise;
  }
  void require_default(const char* key, const Json& value) const {
    if (has(key) && object[key] != value)
      fail(key, (value.is_null() ? "absent" : value.dump()) + " (other values are not supported)");
  }
};

std::string read_model_type(const ConfigKeys& keys) {
  for (auto [type, name] : {std::pair("llama", "LlamaForCausalLM"),
                            {"mistral", "MistralForCausalLM"},
                            {"mixtral", "MixtralForCausalLM"},
                            {"qwen2", "Qwen2ForCausalLM"}}) {
    if (!keys.has("model_type") || keys.object["model_type"] != type) continue;
    keys.require_default("architectures", Json::array({name}));
    return type;
  }
  keys.fail("model_type", "llama, mistral, mixtral or qwen2");
}

// Grattafiori et al., 2024: only the long wavelengths are stretched.
void scale_like_llama3(const ConfigKeys& rope, double context, DecoderConfig& config) {
  double factor = rope.number("factor");
  double low = rope.number("low_freq_factor");
  double high = rope.number("high_freq_factor");
  for (float& frequency : config.rope_frequencies) {
    double rotations = context * frequency / (2 * std::numbers::pi);
    double kept = std::clamp((rotations - low) / (high - low), 0.0, 1.0);
    frequency = static_cast<float>(frequency * (kept + (1 - kept) / factor));
  }
}

// Peng et al., 2023.
void scale_like_yarn(const ConfigKeys& rope, double theta, double context, DecoderConfig& config) {
  for (const char* key : {"mscale", "mscale_all_dim"}) rope.require_default(key, nullptr);
  double factor = rope.number("factor", static_cast<double>(config.max_positions) / context);
  config.rope_amplitude = rope.number("attention_factor", factor <= 1 ? 1 : 0.1 * std::log(factor) + 1);
  auto size = static_cast<double>(config.head_dim);
  auto index_with = [&](double rotations) {
    return size * std::log(context / (rotations * 2 * std::numbers::pi)) / (2 * std::log(theta));
  };
  double low = index_with(rope.number("beta_fast", 32));
  double high = index_with(rope.number("beta_slow", 1));
  bool truncates = rope.flag("truncate", true);
  low = std::max(truncates ? std::floor(low) : low, 0.0);
  high = std::min(truncates ? std::ceil(high) : high, size - 1);
  if (low == high) high += 0.001;
  for (std::size_t i = 0; i < config.rope_frequencies.size(); ++i) {
    double stretched = std::clamp((static_cast<double>(i) - low) / (high - low), 0.0, 1.0);
    config.rope_frequencies[i] =
        static_cast<float>(config.rope_frequencies[i] * (1 - stretched + stretched / factor));
  }
}

// transformers 4 writes rope_theta and rope_scaling, and transformers 5 writes rope_parameters.
void read_rope(const ConfigKeys& keys, DecoderConfig& config) {
  const char* key = keys.has("rope_scaling") ? "rope_scaling" : "rope_parameters";
  const Json parameters = keys.has(key) ? keys.object[key] : Json::object();
  if (!parameters.is_object()) keys.fail(key, "an object");
  ConfigKeys rope{parameters, keys.file + ": " + key};
  rope.require_default("partial_rotary_factor", 1);
  double theta =
      rope.number("rope_theta", keys.number("rope_theta", config.model_type == "mixtral" ? 1e6 : 1e4));
  for (std::int64_t i = 0; i < config.head_dim; i += 2)
    config.rope_frequencies.push_back(
        1 / std::pow(static_cast<float>(theta), static_cast<float>(i) / static_cast<float>(config.head_dim)));

  const char* type_key = rope.has("rope_type") || !rope.has("type") ? "rope_type" : "type";
  const Json type = rope.has(type_key) ? parameters[type_key] : Json("default");
  const char* context_key = "original_max_position_embeddings";
  auto context = static_cast<double>(keys.size(context_key, rope.size(context_key, config.max_positions)));
  // Dynamic scaling begins only beyond max_position_embeddings, and such documents are rejected.
  if (type == "linear") {
    for (float& frequency : config.rope_frequencies) frequency /= static_cast<float>(rope.number("factor"));
  } else if (type == "llama3") {
    scale_like_llama3(rope, context, config);
  } else if (type == "yarn") {
    scale_like_yarn(rope, theta, context, config);
  } else if (type != "default" && type != "dynamic") {
    rope.fail(type_key, "default, linear, dynamic, llama3 or yarn");
  }
  if (!std::ranges::all_of(config.rope_frequencies, [](float frequency) { return std::isfinite(frequency); }))
    keys.fail(key, "a scaling with positive factors and a positive rope_theta");
}

void read_windows(const ConfigKeys& keys, DecoderConfig& config) {
  bool is_qwen = config.model_type == "qwen2";
  std::int64_t window = is_qwen || config.model_type == "mistral" ? 4096 : 0;
  if (keys.object.contains("sliding_window"))
    window = keys.has("sliding_window") ? keys.size("sliding_window") : 0;
  if (config.model_type == "llama" || (is_qwen && !keys.flag("use_sliding_window"))) window = 0;
  config.windows.assign(static_cast<std::size_t>(config.layers), window);
  if (!is_qwen) return keys.require_default("layer_types", nullptr);
  if (!keys.has("layer_types")) {
    std::fill_n(config.windows.begin(),
                std::min(config.layers, static_cast<std::int64_t>(keys.number("max_window_layers", 28))), 0);
    return;
  }
  const Json& types = keys.object["layer_types"];
  auto is_known = [](const Json& type) { return type == "full_attention" || type == "sliding_attention"; };
  if (!types.is_array() || types.size() != config.windows.size() ||
      !std::all_of(types.begin(), types.end(), is_known))
    keys.fail("layer_types", "full_attention or sliding_attention for each layer");
  for (std::size_t i = 0; i < types.size(); ++i) {
    if (types[i] == "full_attention") config.windows[i] = 0;
  }
}

void read_sizes(const ConfigKeys& keys, DecoderConfig& config) {
  constexpr std::int64_t kMaxLayers = 4096;
  constexpr std::int64_t kMaxHeadSize = 65536;
  bool is_llama = config.model_type == "llama";
  bool is_qwen = config.model_type == "qwen2";
  config.vocab_size = keys.size("vocab_size");
  config.hidden_size = keys.size("hidden_size");
  config.intermediate_size = keys.size("intermediate_size");
  config.layers = keys.size("num_hidden_layers");
  if (config.layers > kMaxLayers) keys.fail("num_hidden_layers", fmt::format("at most {}", kMaxLayers));
  config.heads = keys.size("num_attention_heads");
  bool has_own_default = !is_llama && !keys.object.contains("num_key_value_heads");
  config.kv_heads = keys.size("num_key_value_heads", has_own_default ? (is_qwen ? 32 : 8) : config.heads);
  if (config.heads % config.kv_heads != 0)
    keys.fail("num_key_value_heads", "a divisor of num_attention_heads");
  config.head_dim = keys.size("head_dim", config.hidden_size / config.heads);
  if (config.head_dim % 2 != 0 || config.head_dim > kMaxHeadSize)
    keys.fail("head_dim", fmt::format("even and at most {}", kMaxHeadSize));
  config.max_positions = keys.size("max_position_embeddings", is_llama ? 2048 : is_qwen ? 32768 : 131072);
  if (config.model_type != "mixtral") return;
  config.experts = keys.size("num_local_experts", 8);
  config.experts_per_token = keys.size("num_experts_per_tok", 2);
  if (config.experts_per_token > config.experts)
    keys.fail("num_experts_per_tok", "at most num_local_experts");
}

}  // namespace

DecoderConfig DecoderConfig::load(const std::string& directory) {
  std::string file = std::filesystem::path(directory) / "config.json";
  const Json object = read_json_object(file);
  ConfigKeys keys{object, file};
  DecoderConfig config;
  config.model_type = read_model_type(keys);
  if (!keys.has("hidden_act") || object["hidden_act"] != "swish") keys.require_default("hidden_act", "silu");
  for (const char* key : {"quantization_config", "auto_map", "per_layer_config"})
    keys.require_default(key, nullptr);
  for (const char* key : {"output_router_logits", "rope_interleaved"}) keys.require_default(key, false);
  keys.require_default("is_causal", true);
  keys.require_default("router_jitter_noise", 0);
  keys.require_default("partial_rotary_factor", 1);

  read_sizes(keys, config);
  if (keys.has("pad_token_id")) {
    const Json& pad = object["pad_token_id"];
    if (!pad.is_number_integer() || pad < -config.vocab_size || pad >= config.vocab_size)
      keys.fail("pad_token_id", "an integer below vocab_size");
    config.pad_token = (pad.get<std::int64_t>() + config.vocab_size) % config.vocab_size;
  }
  bool is_llama = config.model_type == "llama";
  config.output_bias = is_llama && keys.flag("attention_bias");
  config.qkv_bias = config.output_bias || config.model_type == "qwen2";
  config.mlp_bias = is_llama && keys.flag("mlp_bias");
  config.ties_embeddings = keys.flag("tie_word_embeddings");
  config.norm_epsilon = keys.number("rms_norm_eps", config.experts > 0 ? 1e-5 : 1e-6);
  config.attention_dropout = keys.number("attention_dropout", 0);
  config.initializer_range = keys.number("initializer_range", 0.02);
  read_windows(keys, config);
  read_rope(keys, config);
  return config;
}

std::vector<std::string> lora_targets(const DecoderConfig& config) {
  if (config.experts > 0) return {"q_proj", "k_proj", "v_proj", "o_proj"};
  return {"q_proj", "k_proj", "v_proj", "o_proj", "gate_proj", "up_proj", "down_proj"};
}

}  // namespace troupe::finetune
