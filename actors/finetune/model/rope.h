// Computes the rotary position embeddings that a config.json describes. Pure. Errors: see ConfigKeys.
#pragma once

#include "actors/finetune/model/config_keys.h"
#include "troupe/architecture.h"

namespace troupe::finetune {

// `rope` has the keys of rope_parameters, and `keys` supplies those that it lacks. A scaling that extends
// the context raises `config.max_positions`.
Rope read_rope(const ConfigKeys& keys, const ConfigKeys& rope, Architecture& config);

}  // namespace troupe::finetune
