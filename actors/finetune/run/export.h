// Exports a checkpoint of a run for transformers and peft, one part of a tensor at a time.
//
// Any thread. Errors: Failure, and std::filesystem::filesystem_error.
#pragma once

#include "actors/finetune/model/base_model.h"
#include "actors/train/checkpoint/manifest.h"

namespace troupe::finetune {

// What an export needs besides the checkpoint.
struct ExportSource {
  Config config;
  BaseModel base;
  Architecture architecture;  // With the new and the trained tokens.
  std::vector<std::int64_t> stop_tokens;
  Json lineage;  // Without the results.
};

// Returns the directory or URL of the checkpoints of a run that has begun.
std::string checkpoints_of(const std::filesystem::path& output);

enum class ExportKind : std::uint8_t { model, adapter };

// Writes or replaces a directory, which appears only when it is complete. A model has the adapters merged
// into its weights.
void export_checkpoint(const ExportSource& source, const train::Manifest& manifest, ExportKind kind,
                       const std::filesystem::path& directory, const Json& results);

}  // namespace troupe::finetune
