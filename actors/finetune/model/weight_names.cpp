#include "actors/finetune/model/weight_names.h"

#include <algorithm>
#include <numeric>
#include <optional>

namespace troupe::finetune {
namespace {

struct FusedLayer {
  std::string name;
  std::vector<std::string> parts;
  std::vector<std::int64_t> rows;
};

std::vector<FusedLayer> fused_layers(const Architecture& config) {
  if (!config.fuses_projections) return {};
  std::int64_t keys = config.kv_heads * config.head_dim;
  return {{"qkv_proj", {"q_proj", "k_proj", "v_proj"}, {config.heads * config.head_dim, keys, keys}},
          {"gate_up_proj", {"gate_proj", "up_proj"}, {config.intermediate_size, config.intermediate_size}}};
}

// Returns the name with another layer, or nothing if it is not of the layer `from`.
std::optional<std::string> in_layer(std::string name, const std::string& from, const std::string& to) {
  std::size_t at = name.find("." + from + ".");
  if (at == std::string::npos) return std::nullopt;
  return name.replace(at + 1, from.size(), to);
}

// Returns an empty string for a tensor that the language model does not have.
std::string in_language_model(const std::string& name) {
  for (const auto& [prefix, replacement] :
       {std::pair<std::string, std::string>("language_model.", ""), {"model.language_model.", "model."}})
    if (name.starts_with(prefix)) return replacement + name.substr(prefix.size());
  return is_for_images(name) || name.ends_with(".inv_freq") ? "" : name;
}

}  // namespace

std::string stored_projection(const Architecture& config, const std::string& name) {
  for (const FusedLayer& layer : fused_layers(config))
    if (std::ranges::count(layer.parts, name) > 0) return layer.name;
  return name;
}

bool is_for_images(const std::string& name) {
  return name.find("vision_tower.") != std::string::npos ||
         name.find("multi_modal_projector.") != std::string::npos;
}

std::vector<std::string> token_layers(const Architecture& config) {
  if (config.ties_embeddings) return {kEmbedding};
  return {kEmbedding, kOutputLayer};
}

WeightMap to_decoder_names(const WeightMap& stored, const Architecture& architecture) {
  WeightMap parameters;
  for (const auto& [name, tensor] : stored)
    if (std::string own = in_language_model(name); !own.empty()) parameters[own] = tensor;
  for (const FusedLayer& layer : fused_layers(architecture)) {
    for (const auto& [name, tensor] : WeightMap(parameters)) {
      bool is_shared = name.ends_with(".lora_A");
      // A tensor of another size keeps its name, so the trainer reports it.
      bool fits =
          !tensor.shape.empty() && tensor.shape[0] == std::reduce(layer.rows.begin(), layer.rows.end());
      if (!in_layer(name, layer.name, "") || !(is_shared || fits)) continue;
      parameters.erase(name);
      std::int64_t first = 0;
      for (std::size_t i = 0; i < layer.parts.size(); first += layer.rows[i++])
        parameters[in_layer(name, layer.name, layer.parts[i]).value()] =
            is_shared ? tensor : train::map_rows(tensor, first, layer.rows[i]);
    }
  }
  return parameters;
}

WeightMap to_stored_names(const WeightMap& parameters, const Architecture& architecture) {
  WeightMap stored = parameters;
  for (const FusedLayer& layer : fused_layers(architecture)) {
    for (const auto& entry : parameters) {
      std::optional<std::string> fused = in_layer(entry.first, layer.parts[0], layer.name);
      if (!fused) continue;
      for (const std::string& part : layer.parts) {
        auto tensor = stored.extract(in_layer(entry.first, layer.parts[0], part).value());
        if (!fused->ends_with(".lora_A") || part == layer.parts[0])
          train::append_rows(stored[*fused], tensor.mapped());
      }
    }
  }
  return stored;
}

}  // namespace troupe::finetune
