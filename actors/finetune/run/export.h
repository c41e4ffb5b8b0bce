// Exports the newest checkpoint of a run for transformers and peft, one part of a tensor at a time.
//
// Any thread. Errors: Failure, and std::filesystem::filesystem_error.
#pragma once

#include "actors/finetune/run/base_model.h"

namespace troupe::finetune {

// Replaces OUTPUT/model, into whose weights the adapters are merged, and for LoRA also OUTPUT/adapter. A
// directory appears only when it is complete.
void export_model(const Config& config, const BaseModel& base, std::uint64_t step, const Json& lineage);

}  // namespace troupe::finetune
