#include "actors/serve/registry/unused_files.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "actors/serve/registry/companions.h"
#include "actors/serve/registry/language_model.h"
#include "actors/serve/registry/triton.h"
#include "actors/serve/registry/weights.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

// The names from which transformers and sentence-transformers load a model.
const std::vector<std::string> kHuggingFaceFiles = {"model.safetensors",
                                                    "model*-of-*.safetensors",
                                                    "pytorch_model.bin",
                                                    "pytorch_model-*-of-*.bin",
                                                    "*.index.json",
                                                    "config*.json",
                                                    "generation_config.json",
                                                    "*processor_config.json",
                                                    "*quant*_config.json",
                                                    "sentence_*_config.json",
                                                    "router_config.json",
                                                    "modules.json",
                                                    "tokenizer*.json",
                                                    "*tokens*.json",
                                                    "vocab.*",
                                                    "merges.txt",
                                                    "normalizer.json",
                                                    "*.model",
                                                    "*.spm",
                                                    "*chat_template*",
                                                    "README.md"};

bool matches_any(const std::vector<std::string>& patterns, const std::string& path, int flags) {
  return std::ranges::any_of(patterns, [&](const std::string& pattern) {
    std::string below = (std::filesystem::path(pattern) / "*").lexically_normal();
    return ::fnmatch(pattern.c_str(), path.c_str(), flags) == 0 ||
           ::fnmatch(below.c_str(), path.c_str(), flags) == 0;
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
      return matches_any(kHuggingFaceFiles, relative_to(one, path), FNM_PATHNAME);
    });
  });
}

void erase_mlflow_files(std::vector<std::string>& paths, const std::vector<ModelFile>& files,
                        const std::string& directory, Blobs& blobs) {
  std::string description = blobs.read(find_file(files, directory, kMlflowDescription)->blob);
  std::erase_if(paths, [&](const std::string& path) {
    std::string inside = relative_to(directory, path);
    return text::is_one_of(inside, {kMlflowDescription, "requirements.txt"}) ||
           mentions_file(description, inside.substr(0, inside.find('/')));
  });
}

void erase_single_model(std::vector<std::string>& paths, const std::vector<ModelFile>& files,
                        const ModelChoice& choice, Blobs& blobs) {
  std::filesystem::path directory = std::filesystem::path(choice.file).parent_path();
  for (const std::string& shard : gguf_shards(choice.file)) std::erase(paths, shard);
  std::erase(paths, projector_of(files, choice.file));
  if (const ModelFile* file = find_file(files, ".", choice.file); file != nullptr && choice.format == "onnx")
    for (const std::string& name : external_data_of(blobs.path(file->blob)))
      std::erase(paths, (directory / name).lexically_normal().string());
}

// Replaces the files of each top directory by its name, if all of them are among the paths.
std::vector<std::string> with_whole_directories(const std::vector<std::string>& paths,
                                                const std::vector<ModelFile>& files) {
  auto top_of = [](const std::string& path) { return path.substr(0, path.find('/') + 1); };
  std::map<std::string, int> missing;
  for (const ModelFile& file : files) ++missing[top_of(file.path)];
  for (const std::string& path : paths) --missing[top_of(path)];
  std::vector<std::string> out;
  for (const std::string& path : paths) {
    std::string top = top_of(path);
    std::string name = top.empty() || missing[top] > 0 ? path : top;
    if (out.empty() || out.back() != name) out.push_back(name);
  }
  return out;
}

std::string describe_unused(const std::vector<std::string>& paths, std::string_view what) {
  constexpr std::size_t kMaxNamed = 20;
  if (paths.empty()) return "";
  std::vector<std::string> named(
      paths.begin(), paths.begin() + static_cast<std::ptrdiff_t>(std::min(paths.size(), kMaxNamed)));
  if (paths.size() > kMaxNamed) named.push_back(fmt::format("and {} more", paths.size() - kMaxNamed));
  return fmt::format(
      "{} {}; write a model.py that applies such files, or list those that the model does not need under "
      "`ignore` in the deployment file or with --ignore",
      what, fmt::join(named, ", "));
}

}  // namespace

std::string UnusedFiles::refusal() const {
  return describe_unused(weights, "the model would be served without");
}

std::string UnusedFiles::warning() const { return describe_unused(others, "the model does not use"); }

UnusedFiles unused_files(const ModelVersion& version, const ModelChoice& choice, bool is_named,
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
  else if (choice.format == "mlflow")
    erase_mlflow_files(paths, version.files, choice.file, blobs);
  else
    erase_single_model(paths, version.files, choice, blobs);
  std::erase_if(paths, [&](const std::string& path) {
    return path == "requirements.txt" || matches_any(ignored, path, 0);
  });
  std::vector<std::string> weights = further_weights(paths, version.files, choice, blobs);
  std::erase_if(paths, [&](const std::string& path) { return std::ranges::count(weights, path) > 0; });
  return {weights, with_whole_directories(paths, version.files)};
}

}  // namespace troupe::serve
