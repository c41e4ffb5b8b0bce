// Finds the files of the model that a run starts from, and downloads them if necessary.
//
// Any thread. Errors: NotFound, and InvalidArgument for a model that cannot be trained.
#pragma once

#include <array>
#include <functional>
#include <span>
#include <string>

#include "actors/finetune/io/files.h"
#include "actors/finetune/model/weight_names.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

// Patterns of the files with weights or the state of a training, which a trained model does not take over.
inline constexpr std::array kWeightFiles = {"*.safetensors",
                                            "*.index.json",
                                            "*.bin",
                                            "*.pt",
                                            "*.pth",
                                            "*.ckpt",
                                            "*.h5",
                                            "*.msgpack",
                                            "*.ot",
                                            "*.gguf",
                                            "*.onnx",
                                            "*.onnx_data",
                                            "*.tflite",
                                            "*.nemo",
                                            "*.npz",
                                            "*.distcp",
                                            "adapter_config.json"};
// The files of the tokenizer and for generation, which an adapter takes over too.
inline constexpr std::array kInheritedFiles = {
    "generation_config.json",  "tokenizer.json",    "tokenizer.model", "tokenizer_config.json",
    "special_tokens_map.json", "added_tokens.json", "vocab.json",      "merges.txt",
    "chat_template.jinja",     "chat_template.json"};

struct BaseModel {
  std::string directory;
  Architecture architecture;
  std::string name;  // A name on the Hub or a directory, from which peft can load the model.
  Json version;      // It changes whenever the weights or the architecture do.
  Json lineage;
  std::string tokenizer = directory;  // The directory of the tokenizer with which the run trains.
};

// A version of the registry is copied into the output directory.
BaseModel locate_base_model(const Config& config);

// Reads or downloads only the architecture.
Architecture locate_architecture(const Config& config);

// Returns the path from which SafetensorsReader reads the weights of a model's directory.
std::string weights_path(const std::string& directory);
// Returns the weights under the names of the decoder's parameters. If the architecture has more tokens than
// the files, their rows are the mean of the others. Throws if the weights are unreadable, or if they
// contradict the tie of the embeddings.
WeightMap map_weights(const std::string& directory, const Architecture& architecture);

// Calls `visit` for consecutive rows of a matrix, with their elements and the index of the first one.
void visit_rows(const MappedTensor& matrix,
                const std::function<void(std::span<const float>, std::int64_t first)>& visit);

}  // namespace troupe::finetune
