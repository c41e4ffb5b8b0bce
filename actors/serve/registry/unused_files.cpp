#include "actors/serve/registry/unused_files.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <filesystem>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/triton.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

using Patterns = std::initializer_list<const char*>;

// Weights, then configuration, then code.
const Patterns kModelParts = {
    "*.safetensors", "*.bin",    "*.pt",     "*.pth",  "*.pt2", "*.ts",   "*.ckpt",  "*.onnx", "*.gguf",
    "*.pkl",         "*.pickle", "*.joblib", "*.dill", "*.sav", "*.save", "*.gz",    "*.xz",   "*.zip",
    "*.tar",         "*.hdf5",   "*.cbm",    "*.npy",  "*.npz", "*.h5",   "*.keras", "*.pb",   "*.ubj",
    "*.msgpack",     "*.plan",   "*.json",   "*.yaml", "*.yml", "*.toml", "*.pbtxt", "*.ini",  "*.cfg",
    "*.conf",        "*.jinja",  "*.py",     "*.sh",   "*.so"};

// No library reads these for inference. They apply to the name in any directory.
const Patterns kLeftovers = {
    "train*.py",        "train*.sh",    "export*.py",   "convert.py",        "convert_*to_*.py",
    "eval*.py",         "test_*.py",    "*client*.py",  "training_args.bin", "trainer_state.json",
    "data_config.json", "optimizer.pt", "scheduler.pt", "rng_state*.pth",    "*results.json",
    "metrics.json",     "lineage.json", "conda.yaml",   "python_env.yaml",   "*input_example.json"};

// What transformers and sentence-transformers read, and the same model for other frameworks.
const Patterns kHuggingFaceFiles = {"config.json",
                                    "generation_config*.json",
                                    "model.safetensors",
                                    "model*-of-*.safetensors",
                                    "model.[bf][fp][0-9]*.safetensors",
                                    "pytorch_model.bin",
                                    "pytorch_model-*-of-*.bin",
                                    "pytorch_model.[bf][fp][0-9]*.bin",
                                    "*.index.json",
                                    "tokenizer.json",
                                    "tokenizer_config.json",
                                    "special_tokens_map.json",
                                    "added_tokens.json",
                                    "vocab.json",
                                    "chat_template.*",
                                    "additional_chat_templates/*",
                                    "*processor_config.json",
                                    "quantize_config.json",
                                    "quant_config.json",
                                    "hf_quant_config.json",
                                    "quantization_config.json",
                                    "recipe.yaml",
                                    "modules.json",
                                    "config_sentence_transformers.json",
                                    "sentence_*_config.json",
                                    "router_config.json",
                                    "scaler.pt",
                                    "*_[0-9]_*/*",
                                    "tf_model*.h5",
                                    "flax_model*.msgpack",
                                    "consolidated*.safetensors",
                                    "params.json",
                                    "tekken.json",
                                    "configuration.json",
                                    "onnx/*",
                                    "openvino/*",
                                    "coreml/*",
                                    "metal/*",
                                    "original/*",
                                    "checkpoint-[0-9]*/*",
                                    "runs/*",
                                    "eval/*"};

// A GGUF file contains all of this, and its repositories often keep the originals.
const Patterns kGgufSources = {"config.json",     "generation_config.json",  "configuration.json",
                               "tokenizer*.json", "special_tokens_map.json", "*imatrix*"};

template <class Range>
bool matches_any(const Range& patterns, const std::string& path) {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) {
    std::string below = (std::filesystem::path(pattern) / "*").lexically_normal();
    return ::fnmatch(pattern.c_str(), path.c_str(), 0) == 0 || ::fnmatch(below.c_str(), path.c_str(), 0) == 0;
  });
}

// Returns an empty string if the path is not in the directory.
std::string relative_to(const std::string& directory, const std::string& path) {
  if (directory == ".") return path;
  return path.starts_with(directory + "/") ? path.substr(directory.size() + 1) : "";
}

void erase_hugging_face_files(std::vector<std::string>& paths, const std::vector<ModelFile>& files,
                              const std::string& directory, Blobs& blobs) {
  std::vector<std::string> directories = {directory};
  for (const SentenceModule& module : sentence_modules(files, directory, blobs))
    directories.push_back(module.directory);
  std::erase_if(paths, [&](const std::string& path) {
    return std::ranges::any_of(directories, [&](const std::string& one) {
      return matches_any(kHuggingFaceFiles, relative_to(one, path));
    });
  });
}

void erase_single_model(std::vector<std::string>& paths, const std::vector<ModelFile>& files,
                        const ModelChoice& choice, Blobs& blobs) {
  std::filesystem::path directory = std::filesystem::path(choice.file).parent_path();
  for (const std::string& shard : gguf_shards(choice.file)) std::erase(paths, shard);
  std::erase(paths, projector_of(files, choice.file));
  if (choice.format == "gguf")
    std::erase_if(paths, [](const std::string& path) { return matches_any(kGgufSources, path); });
  if (const ModelFile* file = find_file(files, ".", choice.file); file != nullptr && choice.format == "onnx")
    for (const std::string& name : external_data_of(blobs.path(file->blob)))
      std::erase(paths, (directory / name).lexically_normal().string());
}

}  // namespace

std::vector<std::string> unused_files(const ModelVersion& version, const ModelChoice& choice, bool is_named,
                                      const std::vector<std::string>& ignored, Blobs& blobs) {
  // The user's own code decides what it reads.
  if (choice.format == "program" || (choice.format == "python" && choice.file.ends_with(".py"))) return {};
  std::vector<std::string> paths;
  for (const ModelFile& file : version.files)
    if (!is_named || !relative_to(choice.file, file.path).empty()) paths.push_back(file.path);
  if (choice.format == kTritonFormat)
    paths = TritonRepository::read(version.files, version.model, blobs).unused_files;
  else if (choice.format == "huggingface")
    erase_hugging_face_files(paths, version.files, choice.file, blobs);
  else
    erase_single_model(paths, version.files, choice, blobs);
  std::erase_if(paths, [&](const std::string& path) {
    std::string name = text::lowercase(std::filesystem::path(path).filename().string());
    return !matches_any(kModelParts, name) || matches_any(kLeftovers, name) || matches_any(ignored, path);
  });
  return paths;
}

std::string describe_unused(const std::vector<std::string>& paths) {
  constexpr std::size_t kMaxNamed = 10;
  std::vector<std::string> named(
      paths.begin(), paths.begin() + static_cast<std::ptrdiff_t>(std::min(paths.size(), kMaxNamed)));
  if (paths.size() > kMaxNamed) named.push_back(fmt::format("and {} more", paths.size() - kMaxNamed));
  return fmt::format(
      "the model would be served without {}; write a model.py that applies such files, or list those that it "
      "does not "
      "need under `ignore` in the deployment file or with --ignore",
      fmt::join(named, ", "));
}

}  // namespace troupe::serve
