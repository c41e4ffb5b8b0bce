// Translates between the tensors in a model's files and the parameters of the decoder. Pure.
#pragma once

#include "actors/train/checkpoint/mapped_weights.h"
#include "troupe/architecture.h"

namespace troupe::finetune {

using train::detail::MappedTensor;
using train::detail::WeightMap;

inline constexpr const char* kEmbedding = "model.embed_tokens";
inline constexpr const char* kOutputLayer = "lm_head";
// The parameter of these two layers that has the rows of Architecture::trained_tokens.
inline constexpr const char* kTrainedRows = ".trained_rows";

// Returns the layers with a row for each token. The last one computes the logits.
std::vector<std::string> token_layers(const Architecture& config);

bool is_for_images(const std::string& name);

// Cuts fused layers and their adapters into their parts, and leaves out the layers for images.
WeightMap to_decoder_names(const WeightMap& stored, const Architecture& architecture);
// Joins those parts again.
WeightMap to_stored_names(const WeightMap& parameters, const Architecture& architecture);

}  // namespace troupe::finetune
