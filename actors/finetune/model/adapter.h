// Reads and writes LoRA adapters in the format of peft.
//
// Any thread. Errors: NotFound, and InvalidArgument for an adapter that the decoder would not compute as peft
// does.
#pragma once

#include "actors/finetune/io/files.h"
#include "actors/finetune/model/weight_names.h"

namespace troupe::finetune {

inline constexpr const char* kAdapterWeights = "adapter_model.safetensors";
inline constexpr const char* kAdapterConfig = "adapter_config.json";
inline constexpr const char* kAdviceToMerge =
    "merge the adapter with peft's merge_and_unload(), and train that model";

struct Adapter {
  LoraConfig lora;
  WeightMap weights = {};  // Under the names of the model's files, such as model.layers.0.mlp.up_proj.lora_A.
  // The trained row of each token, for each of the token_layers().
  std::map<std::string, std::map<std::int64_t, MappedTensor>> token_rows = {};
  bool adapts_images = false;   // The weights of those layers are left out.
  std::string base_model = {};  // Its name or path, if the adapter records it.
};

Adapter read_adapter(const std::string& directory);

// `is_nested` says whether the base model has its decoder in language_model, beside the layers for images.
std::string name_in_adapter(const std::string& stored_name, bool is_nested);
Json describe_adapter(const LoraConfig& lora, const Architecture& architecture, bool is_nested);

}  // namespace troupe::finetune
