#include "actors/finetune/model/base_model.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "actors/data/bridge/python_worker.h"
#include "actors/serve/registry/registry.h"
#include "actors/support/checked.h"
#include "actors/support/directories/temporary.h"
#include "actors/train/checkpoint/safetensors.h"
#include "actors/train/report/announce.h"
#include "core/blobs/hash.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

Architecture load_architecture(const fs::path& directory) {
  if (fs::exists(directory / "adapter_config.json") && !fs::exists(directory / "config.json"))
    throw_invalid(
        "model must be a whole model, but {} is a LoRA adapter; set model to its base model, and "
        "lora.adapter to this directory",
        directory.string());
  return Architecture::load(directory);
}

// A cache that lacks them must not stop a training without a network.
void download_other_files(const std::string& name, const Json& revision) try {
  Json ignored = kWeightFiles;
  ignored.push_back("*/*");
  data::PythonWorker::shared().call(
      "download_model",
      {{"name", name}, {"revision", revision}, {"patterns", nullptr}, {"ignored", ignored}});
} catch (const Failure& failure) {
  train::announce("warning: the export may lack files of the base model, such as its license: " +
                  failure.error().message);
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
    download_other_files(config.model, base.version);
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

void add_mean_rows(MappedTensor& matrix, std::int64_t count) {
  auto width = static_cast<std::size_t>(matrix.shape[1]);
  std::vector<double> sums(width);
  visit_rows(matrix, [&](std::span<const float> rows, std::int64_t /*first*/) {
    for (std::size_t i = 0; i < rows.size(); ++i) sums[i % width] += rows[i];
  });
  std::vector<float> mean;
  mean.reserve(width);
  for (double sum : sums) mean.push_back(static_cast<float>(sum / static_cast<double>(matrix.shape[0])));
  train::append_rows(matrix, {{count, matrix.shape[1]}, {{"", "", 0, count * matrix.shape[1], mean}}});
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

Architecture locate_architecture(const Config& config) {
  Config without_weights = config;
  without_weights.starts_from_random_weights = true;
  directories::TemporaryDirectory temporary;
  without_weights.output = temporary.path();
  return locate_base_model(without_weights).architecture;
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

WeightMap map_weights(const std::string& directory, const Architecture& architecture) {
  std::string path = weights_path(directory);
  WeightMap weights = to_decoder_names(train::detail::map_safetensors(path), architecture);
  const std::string head = std::string(kOutputLayer) + ".weight";
  const std::string embedding = std::string(kEmbedding) + ".weight";
  if (architecture.ties_embeddings && weights.contains(head)) {
    bool has_both = !weights.emplace(embedding, weights.at(head)).second;
    if (has_both && !train::MappedWeights(weights).are_equal(head, embedding, DType::f32))
      throw_invalid("{}: tie_word_embeddings is true, but {} differs from {}; set it to false in config.json",
                    directory, head, embedding);
    weights.erase(head);
  }
  std::int64_t stored_tokens = Architecture::load(directory).vocab_size;
  for (const std::string& name : {embedding, head}) {
    auto found = weights.find(name);
    if (found == weights.end()) continue;
    if (found->second.shape != std::vector{stored_tokens, architecture.hidden_size})
      throw_invalid(fmt::format("{}: {} must have the shape [{}, {}] of config.json, got [{}]", directory,
                                name, stored_tokens, architecture.hidden_size,
                                fmt::join(found->second.shape, ", ")));
    if (architecture.vocab_size > stored_tokens)
      add_mean_rows(found->second, architecture.vocab_size - stored_tokens);
  }
  return weights;
}

void visit_rows(const MappedTensor& matrix,
                const std::function<void(std::span<const float>, std::int64_t first)>& visit) {
  train::MappedWeights reader(WeightMap{{"matrix", matrix}});
  std::int64_t width = matrix.shape.at(1);
  std::int64_t stride = std::max<std::int64_t>(static_cast<std::int64_t>(train::kChunk) / width, 1);
  for (std::int64_t first = 0; first < matrix.shape[0]; first += stride) {
    Tensor rows = reader.read("matrix", first * width, std::min(stride, matrix.shape[0] - first) * width)
                      .to(DType::f32);
    visit(rows.span<const float>(), first);
  }
}

void read_weights(const std::string& directory, const std::vector<std::string>& names,
                  const std::function<void(const std::string& name, const Tensor& values)>& use) {
  WeightMap weights = map_weights(directory, Architecture::load(directory));
  std::string path = weights_path(directory);
  weights.merge(train::detail::map_safetensors(path));
  train::MappedWeights reader(weights);
  for (const std::string& name : names) {
    auto found = reader.shapes().find(name);
    if (found == reader.shapes().end()) throw_invalid("{} lacks the tensor {}", directory, name);
    const std::vector<std::int64_t>& shape = found->second;
    use(name, reader.read(name, 0, train::detail::element_count(shape)).reshape(Dims(std::span(shape))));
  }
}

}  // namespace troupe::finetune
