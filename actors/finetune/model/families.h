// The supported model types. Each one is a combination of the decoder's options. Pure. Errors: see
// ConfigKeys.
#pragma once

#include <span>

#include "actors/finetune/model/config_keys.h"
#include "troupe/architecture.h"

namespace troupe::finetune {

struct Family {
  const char* model_type;
  const char* model_class;
  const char* defaults;  // A JSON object with the values that transformers assumes for absent keys.
  // Sets what differs from Llama without biases. The sizes have been read, and each layer has the first RoPE.
  void (*describe)(const ConfigKeys& keys, Architecture& config);
  // Whether its class in transformers can rotate a part of each head, and can change the RoPE with the
  // length.
  bool supports_partial_rope = false;
  // Whether its published files name the code that they needed before transformers had the class.
  bool has_obsolete_auto_map = false;
};

std::span<const Family> families();
const Family* find_family(const std::string& model_type);  // Returns null for an unknown type.

// Returns the config.json of a directory. Of a model that also reads images, it returns the language model's
// part, and sets `has_vision`.
Json read_text_config(const std::string& directory, bool* has_vision = nullptr);

}  // namespace troupe::finetune
