#include "actors/finetune/model/adapter.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>

#include "actors/finetune/model/config_keys.h"
#include "actors/train/checkpoint/safetensors.h"

namespace troupe::finetune {
namespace {

constexpr std::string_view kPrefix = "base_model.model.";
constexpr std::string_view kTokenRows = ".token_adapter.trainable_tokens_delta";

std::string last_part(const std::string& path) { return path.substr(path.rfind('.') + 1); }

void add_token_rows(const ConfigKeys& keys, const std::string& layer, const MappedTensor& rows,
                    Adapter& adapter) {
  const char* key = "trainable_token_indices";
  const Json all = keys.object.value(key, Json());
  Json tokens = all;
  if (all.is_object()) {
    for (const auto& [name, own] : all.items())
      if (last_part(name) == last_part(layer)) tokens = own;
  }
  if (!tokens.is_array() || rows.shape.size() != 2 || std::cmp_not_equal(tokens.size(), rows.shape[0]) ||
      !std::all_of(tokens.begin(), tokens.end(),
                   [](const Json& token) { return token.is_number_unsigned() && token <= INT32_MAX; }))
    keys.fail(key, "a list with the token of each trained row of " + layer);
  auto& by_token = adapter.token_rows[last_part(layer) == kOutputLayer ? kOutputLayer : kEmbedding];
  for (std::size_t i = 0; i < tokens.size(); ++i)
    by_token[tokens[i]] = train::map_rows(rows, static_cast<std::int64_t>(i), 1);
}

void check_variant(const ConfigKeys& keys) try {
  keys.require_default("peft_type", "LORA");
  for (const char* key : {"use_dora", "lora_bias", "use_qalora"}) keys.require_default(key, false);
  for (const char* key : {"rank_pattern", "alpha_pattern"}) keys.require_default(key, Json::object());
  for (const char* key : {"layer_replication", "alora_invocation_tokens"}) keys.require_default(key, nullptr);
  // These initializations also change the base model.
  if (const Json method = keys.object.value("init_lora_weights", Json(true));
      method.is_string() && method != "gaussian" && method != "eva" && method != "orthogonal")
    keys.fail("init_lora_weights", "a method that leaves the base model unchanged");
} catch (const InvalidArgument& error) {
  throw_invalid("{}; {}", error.what(), kAdviceToMerge);
}

}  // namespace

Adapter read_adapter(const std::string& directory) {
  std::string file = std::filesystem::path(directory) / kAdapterConfig;
  const Json object = read_json_object(file);
  ConfigKeys keys{object, file};
  check_variant(keys);
  Adapter adapter{{keys.size("r"), keys.positive("lora_alpha"), keys.number("lora_dropout", 0)}};
  if (const Json base = object.value("base_model_name_or_path", Json()); base.is_string())
    base.get_to(adapter.base_model);
  LoraConfig& lora = adapter.lora;
  if (keys.flag("use_rslora")) lora.alpha = lora.alpha_or_default() * std::sqrt(lora.rank);

  std::string path = std::filesystem::absolute(directory) / kAdapterWeights;
  for (const auto& [stored, tensor] : train::map_all(train::SafetensorsReader(path), path)) {
    std::string name = stored.starts_with(kPrefix) ? stored.substr(kPrefix.size()) : stored;
    if (is_for_images(name)) {
      adapter.adapts_images = true;
      continue;
    }
    if (name.ends_with(kTokenRows)) {
      add_token_rows(keys, name.substr(0, name.size() - kTokenRows.size()), tensor, adapter);
      continue;
    }
    if (!name.ends_with(".lora_A.weight") && !name.ends_with(".lora_B.weight"))
      throw_invalid("{} must have only LoRA matrices and trainable tokens, got {}; {}", path, stored,
                    kAdviceToMerge);
    name.resize(name.rfind('.'));
    adapter.weights[name] = tensor;
    if (std::string target = last_part(name.substr(0, name.rfind('.')));
        std::ranges::count(lora.targets, target) == 0)
      lora.targets.push_back(target);
  }
  if (lora.targets.empty()) throw_invalid("{} has no LoRA matrices for the language model", path);
  return adapter;
}

std::string name_in_adapter(const std::string& stored_name, bool is_nested) {
  std::string name = stored_name;
  if (is_nested && name.starts_with("model.")) name.insert(name.find('.'), ".language_model");
  if (name.ends_with(kTrainedRows))
    return fmt::format("{}{}{}", kPrefix, name.substr(0, name.rfind('.')), kTokenRows);
  return fmt::format("{}{}.weight", kPrefix, name);
}

Json describe_adapter(const LoraConfig& lora, const Architecture& architecture, bool is_nested) {
  Json out = {{"peft_type", "LORA"},
              {"task_type", "CAUSAL_LM"},
              {"r", lora.rank},
              {"lora_alpha", lora.alpha_or_default()},
              {"lora_dropout", lora.dropout},
              {"target_modules", lora.targets},
              {"bias", "none"},
              {"inference_mode", true}};
  if (is_nested)
    out["target_modules"] = fmt::format(R"(.*language_model\..*\.({}))", fmt::join(lora.targets, "|"));
  if (const std::vector<std::int64_t>& tokens = architecture.trained_tokens; !tokens.empty()) {
    for (const std::string& layer : token_layers(architecture))
      out["trainable_token_indices"][last_part(layer)] = tokens;
  }
  return out;
}

}  // namespace troupe::finetune
