#include "actors/finetune/run/export.h"

#include <algorithm>

#include "actors/finetune/model/adapter.h"
#include "actors/finetune/model/families.h"
#include "actors/finetune/run/inherited_files.h"
#include "actors/finetune/run/row_matrix.h"
#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/safetensors.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;

// Presents each adapted weight W as W + scale * B A.
class MergedWeights : public train::TensorSource {
 public:
  MergedWeights(train::TensorSource& stored, double scale)
      : stored_(stored), scale_(static_cast<float>(scale)) {}

  const Shapes& shapes() const override { return stored_.shapes(); }
  Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) override {
    std::string layer = name.substr(0, name.rfind('.'));
    Tensor values = stored_.read(name, offset, count);
    if (!name.ends_with(".weight") || !shapes().contains(layer + ".lora_A")) return values;
    if (layer != layer_)
      std::tie(layer_, a_, b_) =
          std::tuple(layer, read_matrix(layer + ".lora_A"), read_matrix(layer + ".lora_B"));
    std::int64_t first_row = offset / a_.cols();
    RowMatrix change = b_.middleRows(first_row, (offset + count - 1) / a_.cols() - first_row + 1) * a_;
    const float* next = change.data() + offset % a_.cols();
    Tensor floats = values.to(DType::f32);
    Tensor merged = Tensor::empty(DType::f32, {count});
    std::span<const float> frozen = floats.span<const float>();
    std::transform(frozen.begin(), frozen.end(), next, merged.span<float>().begin(),
                   [&](float weight, float delta) { return weight + scale_ * delta; });
    return merged;
  }

 private:
  RowMatrix read_matrix(const std::string& name) {
    const std::vector<std::int64_t>& shape = shapes().at(name);
    Tensor values = stored_.read(name, 0, shape[0] * shape[1]).to(DType::f32);
    return Eigen::Map<const RowMatrix>(values.span<const float>().data(), shape[0], shape[1]);
  }

  train::TensorSource& stored_;
  float scale_;
  std::string layer_;  // Of `a_` and `b_`.
  RowMatrix a_, b_;
};

bool is_adapter_tensor(const std::string& name) {
  return name.ends_with(".lora_A") || name.ends_with(".lora_B") || name.ends_with(kTrainedRows);
}

// The stop tokens of the rows come first, because some programs read only one.
void add_stop_tokens(const std::vector<std::int64_t>& stop_tokens, Json& settings) {
  if (stop_tokens.empty()) return;
  Json& listed = settings["eos_token_id"];
  Json tokens = stop_tokens;
  for (const Json& token : listed.is_array() ? listed : Json::array({listed}))
    if (!token.is_null() && std::find(tokens.begin(), tokens.end(), token) == tokens.end())
      tokens.push_back(token);
  listed = tokens.size() == 1 ? tokens[0] : tokens;
}

void write_generation_config(const ExportSource& source, const fs::path& to) {
  Json settings = Json::object();
  if (fs::path inherited = fs::path(source.base.directory) / "generation_config.json"; fs::exists(inherited))
    settings = read_json_object(inherited);
  const Json model = read_text_config(source.base.directory);
  for (const char* key : {"bos_token_id", "eos_token_id", "pad_token_id"})
    if (!model.value(key, Json()).is_null()) settings.emplace(key, Json(model[key]));
  settings.erase("_from_model_config");
  add_stop_tokens(source.stop_tokens, settings);
  write_json_file(to / "generation_config.json", settings);
}

// Returns the tensors of the checkpoint that are not of the optimizer. Of the names of the tied embeddings,
// only the first one is needed.
WeightMap map_checkpoint(const train::Manifest& manifest) {
  WeightMap weights;
  for (const train::StoredTensor& tensor : manifest.tensors) {
    if (tensor.role == train::detail::TensorRole::optimizer) continue;
    weights[tensor.name] = {tensor.shape, {{"", tensor.name, 0, train::detail::element_count(tensor.shape)}}};
    for (const std::string& alias : tensor.aliases)
      if (is_adapter_tensor(alias)) weights[alias] = weights[tensor.name];
  }
  return weights;
}

void merge_trained_rows(const Architecture& architecture, WeightMap& weights) {
  const std::vector<std::int64_t>& tokens = architecture.trained_tokens;
  if (tokens.empty()) return;
  for (const std::string& layer : token_layers(architecture)) {
    MappedTensor frozen = std::exchange(weights.at(layer + ".weight"), {});
    MappedTensor& merged = weights.at(layer + ".weight");
    for (std::size_t i = 0; i <= tokens.size(); ++i) {
      std::int64_t first = i == 0 ? 0 : tokens[i - 1] + 1;
      train::append_rows(
          merged, train::map_rows(frozen, first, (i < tokens.size() ? tokens[i] : frozen.shape[0]) - first));
      if (i < tokens.size())
        train::append_rows(
            merged, train::map_rows(weights.at(layer + kTrainedRows), static_cast<std::int64_t>(i), 1));
    }
  }
}

void write_whole_model(const ExportSource& source, const train::Manifest& manifest,
                       train::TensorSource& stored, const fs::path& to) {
  const std::optional<LoraConfig>& lora = source.config.lora;
  WeightMap weights = map_checkpoint(manifest);
  if (lora) weights.merge(map_weights(source.base.directory, source.architecture));
  merge_trained_rows(source.architecture, weights);
  train::MappedWeights parts(weights, &stored);
  MergedWeights merged(parts, lora ? lora->alpha_or_default() / static_cast<double>(lora->rank) : 0);
  train::MappedWeights whole(to_stored_names(train::map_all(merged, ""), source.architecture), &merged);
  constexpr std::array kTypes = {std::pair(DType::f32, "float32"), std::pair(DType::bf16, "bfloat16"),
                                 std::pair(DType::f16, "float16")};
  auto [type, type_name] = kTypes.at(static_cast<std::size_t>(source.config.precision));
  std::vector<train::ExportedTensor> tensors;
  for (const auto& [name, shape] : whole.shapes())
    if (!is_adapter_tensor(name)) tensors.push_back({name, name, type});
  train::write_safetensors(whole, tensors, manifest.step, to / "model.safetensors");

  Json settings = read_text_config(source.base.directory);
  settings["dtype"] = type_name;
  settings["torch_dtype"] = settings["dtype"];  // transformers 4 reads this name.
  settings["vocab_size"] = source.architecture.vocab_size;
  if (settings["architectures"].is_null())
    settings["architectures"] = Json::array({find_family(source.architecture.model_type)->model_class});
  settings.erase("auto_map");
  add_stop_tokens(source.stop_tokens, settings);
  write_json_file(to / "config.json", settings);
}

void write_adapter(const ExportSource& source, const train::Manifest& manifest, train::TensorSource& stored,
                   const fs::path& to) {
  bool is_nested = false;
  read_text_config(source.base.directory, &is_nested);
  train::MappedWeights weights(to_stored_names(map_checkpoint(manifest), source.architecture), &stored);
  std::vector<train::ExportedTensor> tensors;
  for (const auto& [name, shape] : weights.shapes())
    if (is_adapter_tensor(name)) tensors.push_back({name_in_adapter(name, is_nested), name, DType::f32});
  train::write_safetensors(weights, tensors, manifest.step, to / kAdapterWeights);
  Json settings = describe_adapter(source.config.lora.value(), source.architecture, is_nested);
  settings.update({{"base_model_name_or_path", source.base.name},
                   {"revision", source.base.lineage.value("revision", Json())}});
  write_json_file(to / kAdapterConfig, settings);
}

}  // namespace

std::string checkpoints_of(const fs::path& output) {
  return read_json_object(output / "run.json").value("checkpoint_dir", (output / "checkpoints").string());
}

void export_checkpoint(const ExportSource& source, const train::Manifest& manifest, ExportKind kind,
                       const fs::path& directory, const Json& results) {
  if (kind == ExportKind::adapter && !source.config.lora)
    throw_invalid("the run in {} has no adapter, because it trains all weights; export it as a model",
                  source.config.output);
  train::Checkpoints checkpoints(checkpoints_of(source.config.output));
  train::CheckpointReader stored(manifest, checkpoints.blobs(), false);
  fs::path partial = directory.parent_path() / ("." + directory.filename().string() + ".partial");
  fs::remove_all(partial);
  fs::path to = partial / "new";
  fs::create_directories(to);
  (kind == ExportKind::model ? write_whole_model : write_adapter)(source, manifest, stored, to);
  if (kind == ExportKind::model && !source.config.starts_from_random_weights)
    copy_unchanged_files(source, to);
  copy_tokenizer(source, to);
  write_generation_config(source, to);
  Json lineage = source.lineage;
  lineage["results"] = results;
  write_json_file(to / "lineage.json", lineage);
  if (fs::exists(directory)) fs::rename(directory, partial / "previous");
  fs::rename(to, directory);
  fs::remove_all(partial);
}

}  // namespace troupe::finetune
