#include "actors/finetune/run/base_model.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "actors/data/bridge/python_worker.h"
#include "actors/serve/registry/registry.h"
#include "actors/support/checked.h"
#include "actors/support/directories/temporary.h"
#include "actors/train/checkpoint/safetensors.h"
#include "core/blobs/hash.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

DecoderConfig load_architecture(const fs::path& directory) {
  if (fs::exists(directory / "adapter_config.json") && !fs::exists(directory / "config.json"))
    throw_invalid("model must be a whole model, but {} is a LoRA adapter; use the merged model",
                  directory.string());
  return DecoderConfig::load(directory);
}

// The architecture is checked before the weights are downloaded.
BaseModel from_hub(const Config& config) {
  auto download = [&](const std::string& revision, const Json& patterns) {
    Json request = {{"name", config.model}, {"revision", revision}, {"patterns", patterns}};
    return data::PythonWorker::shared().call("download_model", request).fields;
  };
  Json patterns = kInheritedFiles;
  patterns.insert(patterns.end(), {"config.json", "adapter_config.json", "additional_chat_templates/*"});
  Json found = download(config.revision, patterns);
  BaseModel base{found.at("directory"), load_architecture(found.at("directory").get<std::string>()),
                 config.model, found.at("revision")};
  if (!config.starts_from_random_weights) {
    download(base.version,
             Json::array({"model.safetensors", "model-*.safetensors", "model.safetensors.index.json"}));
  }
  base.lineage = {{"source", "hub"}, {"name", config.model}, {"revision", base.version}};
  return base;
}

BaseModel from_registry(const Config& config) {
  Blobs blobs;
  serve::Registry registry(blobs);
  serve::ModelVersion version;
  try {
    version = registry.find(config.model);
  } catch (const Failure& failure) {
    throw_failure(
        Error(ErrorKind::not_found,
              fmt::format("model must be a directory, OWNER/NAME on the Hugging Face Hub, or a version in "
                          "the registry, got \"{}\": {}",
                          config.model, failure.error().message)));
  }
  fs::path directory = fs::path(config.output) / "base" / version.id;
  if (!fs::exists(directory)) {
    fs::path partial = directory.string() + ".partial";
    fs::remove_all(partial);
    fs::create_directories(directory.parent_path());
    registry.pull(version, partial);
    fs::rename(partial, directory);
  }
  return {directory,
          load_architecture(directory),
          directory,
          version.id,
          {{"source", "registry"},
           {"name", fmt::format("{}@{}", version.model, version.number)},
           {"id", version.id}}};
}

BaseModel from_directory(const Config& config) {
  if (!fs::is_directory(config.model))
    throw_failure(Error(ErrorKind::not_found, fmt::format("model: {} is not a directory", config.model)));
  BaseModel base{fs::absolute(config.model), load_architecture(config.model), fs::absolute(config.model)};
  std::set<fs::path> files = {fs::path(base.directory) / "config.json"};
  for (const auto& entry : fs::directory_iterator(base.directory)) {
    if (entry.path().extension() == ".safetensors" && !config.starts_from_random_weights)
      files.insert(entry.path());
  }
  for (const fs::path& file : files) base.version[file.filename().string()] = checked(hash_of_file(file));
  base.lineage = {{"source", "directory"}, {"name", base.directory}, {"sha256", base.version}};
  return base;
}

}  // namespace

BaseModel locate_base_model(const Config& config) {
  bool is_path = fs::is_directory(config.model) || config.model.find_first_of("./") == 0;
  bool is_on_hub = !is_path && config.model.find('/') != std::string::npos;
  if (!is_on_hub && !config.revision.empty())
    throw_invalid("revision requires a model on the Hugging Face Hub, got the model {}", config.model);
  BaseModel base = is_on_hub ? from_hub(config) : is_path ? from_directory(config) : from_registry(config);
  if (fs::path earlier = fs::path(base.directory) / "lineage.json"; fs::exists(earlier))
    base.lineage["lineage"] = read_json_object(earlier);
  return base;
}

DecoderConfig locate_architecture(const Config& config) {
  Config without_weights = config;
  without_weights.starts_from_random_weights = true;
  directories::TemporaryDirectory temporary;
  without_weights.output = temporary.path();
  return locate_base_model(without_weights).decoder;
}

std::string weights_path(const std::string& directory) {
  if (std::string single = directory + "/model.safetensors"; fs::exists(single)) return single;
  if (fs::exists(directory + "/model.safetensors.index.json")) return directory;
  throw_failure(
      Error(ErrorKind::not_found,
            fmt::format("{} has neither model.safetensors nor model.safetensors.index.json; convert other "
                        "formats with save_pretrained(), or set \"initialize: random\"",
                        directory)));
}

void check_weights(const std::string& directory, bool ties_embeddings) {
  const std::string head = "lm_head.weight";
  const std::string embedding = "model.embed_tokens.weight";
  train::SafetensorsReader reader(weights_path(directory));
  if (!ties_embeddings || !reader.shapes().contains(head) || !reader.shapes().contains(embedding)) return;
  if (!reader.are_equal(head, embedding, DType::f32))
    throw_invalid("{}: tie_word_embeddings is true, but {} differs from {}; set it to false in config.json",
                  directory, head, embedding);
}

void read_weights(const std::string& directory, const std::vector<std::string>& names,
                  const std::function<void(const std::string& name, const Tensor& values)>& use) {
  check_weights(directory, DecoderConfig::load(directory).ties_embeddings);
  train::SafetensorsReader reader(weights_path(directory));
  for (const std::string& name : names) {
    auto found = reader.shapes().find(name);
    if (found == reader.shapes().end()) throw_invalid("{} lacks the tensor {}", directory, name);
    const std::vector<std::int64_t>& shape = found->second;
    use(name, reader.read(name, 0, train::detail::element_count(shape)).reshape(Dims(std::span(shape))));
  }
}

}  // namespace troupe::finetune
