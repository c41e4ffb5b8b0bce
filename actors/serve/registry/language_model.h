// Recognizes the files that engines serve: GGUF files, generative Hugging Face models and LoRA adapters.
//
// Thread: any. Errors: NotFound for a blob that this machine cannot fetch. `file` is as in ModelChoice.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

enum class GgufKind : unsigned char { model, later_shard, projector, adapter };
GgufKind gguf_kind(const ModelFile& file, Blobs& blobs);
// Returns the names of all files of a GGUF model, given the name of its first file.
std::vector<std::string> gguf_shards(const std::string& name);
// A value is 0 if the file does not state it.
struct GgufContext {
  std::uint64_t max_tokens = 0;
  std::uint64_t bytes_per_token = 0;  // Of a 16-bit key-value cache.
};
GgufContext gguf_context(const ModelFile& file, Blobs& blobs);
// Returns the only multimodal projector beside a GGUF file, or an empty string.
std::string projector_of(const std::vector<ModelFile>& files, const std::string& file);

// Returns whether the Hugging Face directory has a decoder that generates text.
bool generates_text(const std::vector<ModelFile>& files, const std::string& directory, Blobs& blobs);
bool is_embedding_model(const std::vector<ModelFile>& files, const std::string& file, Blobs& blobs);

// Returns the LoRA adapters: GGUF files and PEFT directories. One in the top directory hides the checkpoints
// below it.
std::vector<std::string> adapters_in(const std::vector<ModelFile>& files, Blobs& blobs);
// Returns whether a PEFT directory adapts a classifier or another model that no engine serves.
bool adapts_other_task(const std::vector<ModelFile>& files, const std::string& directory, Blobs& blobs);
inline constexpr char kMergeAdapter[] =
    "it is a PEFT adapter without the weights of its base model; load it with peft, and push the directory "
    "that "
    "merge_and_unload().save_pretrained() and the tokenizer write";
// Returns the highest rank of a PEFT adapter, or 0.
int adapter_rank(const std::vector<ModelFile>& files, const std::string& file, Blobs& blobs);

}  // namespace troupe::serve
