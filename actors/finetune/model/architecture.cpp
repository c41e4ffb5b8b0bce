// Reads what all families have in common from a config.json.
#include "troupe/architecture.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "actors/finetune/model/families.h"
#include "actors/finetune/model/rope.h"

namespace troupe::finetune {
namespace {

std::string list_model_types(bool (*is_wanted)(const Family&)) {
  std::vector<std::string> types;
  for (const Family& family : families())
    if (is_wanted(family)) types.emplace_back(family.model_type);
  return fmt::format("{}", fmt::join(types, ", "));
}

const Family& read_family(const ConfigKeys& keys) {
  const Json type = keys.object.value("model_type", Json());
  const Family* family = type.is_string() ? find_family(type) : nullptr;
  if (family == nullptr)
    keys.fail("model_type", "one of " + list_model_types([](const Family&) { return true; }),
              "; examples/finetune/qlora.py trains other families");
  // Another head would have other weights.
  const Json classes = keys.object.value("architectures", Json());
  auto is_listed = [&](const Family& one) {
    return one.describe == family->describe && classes == Json::array({one.model_class});
  };
  if (std::ranges::none_of(families(), is_listed))
    keys.require_default("architectures", Json::array({family->model_class}));
  return *family;
}

void read_sizes(const ConfigKeys& keys, Architecture& config) {
  constexpr std::int64_t kMaxLayers = 4096;
  constexpr std::int64_t kMaxHeadSize = 65536;
  config.vocab_size = keys.size("vocab_size");
  config.hidden_size = keys.size("hidden_size");
  config.intermediate_size = keys.size("intermediate_size");
  config.layers = keys.size("num_hidden_layers");
  if (config.layers > kMaxLayers) keys.fail("num_hidden_layers", fmt::format("at most {}", kMaxLayers));
  config.heads = keys.size("num_attention_heads");
  config.kv_heads = keys.size("num_key_value_heads", config.heads);
  if (config.heads % config.kv_heads != 0)
    keys.fail("num_key_value_heads", "a divisor of num_attention_heads");
  config.head_dim = keys.size("head_dim", config.hidden_size / config.heads);
  if (config.head_dim % 2 != 0 || config.head_dim > kMaxHeadSize)
    keys.fail("head_dim", fmt::format("even and at most {}", kMaxHeadSize));
  config.max_positions = keys.size("max_position_embeddings", 2048);
  if (!keys.has("pad_token_id")) return;
  const Json& pad = keys.object["pad_token_id"];
  if (!pad.is_number_integer() || pad < -config.vocab_size || pad >= config.vocab_size)
    keys.fail("pad_token_id", "an integer below vocab_size");
  config.pad_token = (pad.get<std::int64_t>() + config.vocab_size) % config.vocab_size;
}

// transformers 4 writes rope_theta and rope_scaling. transformers 5 writes rope_parameters, which may have an
// object for each type of layer.
Rope read_first_rope(const ConfigKeys& keys, Architecture& config) {
  const char* key = keys.has("rope_scaling") ? "rope_scaling" : "rope_parameters";
  Json parameters = keys.has(key) ? keys.object[key] : Json::object();
  if (parameters.contains("full_attention")) parameters = Json(parameters["full_attention"]);
  if (!parameters.is_object()) keys.fail(key, "an object");
  return read_rope(keys, {parameters, keys.file + ": " + key}, config);
}

}  // namespace

Architecture Architecture::load(const std::string& directory) {
  Json object = read_text_config(directory);
  ConfigKeys keys{object, std::filesystem::path(directory) / "config.json"};
  const Family& family = read_family(keys);
  const Json defaults = Json::parse(family.defaults);
  for (const auto& [key, value] : defaults.items()) object.emplace(key, Json(value));
  if (keys.has("quantization_config"))
    keys.fail("quantization_config", "absent",
              "; examples/finetune/qlora.py trains on a quantized base model");
  keys.require_default("per_layer_config", nullptr);
  keys.require_default("rope_interleaved", false);
  keys.require_default("is_causal", true);

  Architecture config;
  config.model_type = family.model_type;
  read_sizes(keys, config);
  config.ties_embeddings = keys.flag("tie_word_embeddings");
  config.norm_epsilon = keys.number("rms_norm_eps", 1e-6);
  config.attention_dropout = keys.number("attention_dropout", 0);
  config.initializer_range = keys.number("initializer_range", 0.02);
  config.windows.assign(static_cast<std::size_t>(config.layers), 0);
  config.rope_of_layer.assign(config.windows.size(), 0);
  config.ropes = {read_first_rope(keys, config)};
  family.describe(keys, config);
  if (!config.uses_gelu && object.value("hidden_act", Json()) != "swish")
    keys.require_default("hidden_act", "silu");
  if (!family.has_obsolete_auto_map) keys.require_default("auto_map", nullptr);
  bool is_partial =
      std::ssize(config.ropes[0].frequencies) * 2 != config.head_dim || config.ropes[0].short_length > 0;
  if (is_partial && !family.supports_partial_rope)
    throw_invalid("{}: partial_rotary_factor and longrope require the model_type {}, got {}", keys.file,
                  list_model_types([](const Family& one) { return one.supports_partial_rope; }),
                  config.model_type);
  return config;
}

std::vector<std::string> lora_targets(const Architecture& config) {
  if (config.fuses_projections) return {"qkv_proj", "o_proj", "gate_up_proj", "down_proj"};
  if (config.experts > 0) return {"q_proj", "k_proj", "v_proj", "o_proj"};
  return {"q_proj", "k_proj", "v_proj", "o_proj", "gate_proj", "up_proj", "down_proj"};
}

}  // namespace troupe::finetune
