#include "actors/finetune/run/export.h"

#include <Eigen/Core>
#include <algorithm>

#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/checkpoint/safetensors.h"

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;
using Matrix = Eigen::Matrix<float, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;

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
    Matrix a = read_matrix(layer + ".lora_A");
    Matrix b = read_matrix(layer + ".lora_B");
    std::int64_t first_row = offset / a.cols();
    Matrix change = b.middleRows(first_row, (offset + count - 1) / a.cols() - first_row + 1) * a;
    const float* next = change.data() + offset % a.cols();
    Tensor floats = values.to(DType::f32);
    Tensor merged = Tensor::empty(DType::f32, {count});
    std::span<const float> frozen = floats.span<const float>();
    std::transform(frozen.begin(), frozen.end(), next, merged.span<float>().begin(),
                   [&](float weight, float delta) { return weight + scale_ * delta; });
    return merged;
  }

 private:
  Matrix read_matrix(const std::string& name) {
    const std::vector<std::int64_t>& shape = shapes().at(name);
    Tensor values = stored_.read(name, 0, shape[0] * shape[1]).to(DType::f32);
    return Eigen::Map<const Matrix>(values.span<const float>().data(), shape[0], shape[1]);
  }

  train::TensorSource& stored_;
  float scale_;
};

bool is_adapter_tensor(const std::string& name) {
  return name.ends_with(".lora_A") || name.ends_with(".lora_B");
}

void copy_tokenizer(const Config& config, const BaseModel& base, const fs::path& to) {
  std::vector<fs::path> names(kInheritedFiles.begin(), kInheritedFiles.end());
  if (fs::path more = "additional_chat_templates"; fs::is_directory(base.directory / more)) {
    fs::create_directory(to / more);
    for (const auto& entry : fs::directory_iterator(base.directory / more))
      names.push_back(more / entry.path().filename());
  }
  for (const fs::path& name : names) {
    if (!fs::exists(base.directory / name)) continue;
    fs::copy_file(base.directory / name, to / name);
    fs::permissions(to / name, fs::perms::owner_write, fs::perm_options::add);
  }
  if (config.data.chat_template.empty()) return;
  write_text_file(to / "chat_template.jinja", config.data.chat_template);
  fs::remove(to / "chat_template.json");
  if (!fs::exists(to / "tokenizer_config.json")) return;
  Json tokenizer = read_json_object(to / "tokenizer_config.json");
  tokenizer["chat_template"] = config.data.chat_template;
  write_json_file(to / "tokenizer_config.json", tokenizer);
}

void write_whole_model(const Config& config, const BaseModel& base, const train::Manifest& manifest,
                       train::TensorSource& stored, const fs::path& to) {
  bool is_bf16 = config.precision == Precision::bf16;
  std::vector<train::ExportedTensor> tensors;
  for (const train::StoredTensor& tensor : manifest.tensors) {
    if (tensor.role != train::detail::TensorRole::optimizer && !is_adapter_tensor(tensor.name))
      tensors.push_back({tensor.name, tensor.name, is_bf16 ? DType::bf16 : DType::f32});
  }
  MergedWeights merged(
      stored, config.lora ? config.lora->alpha_or_default() / static_cast<double>(config.lora->rank) : 0);
  train::write_safetensors(merged, tensors, manifest.step, to / "model.safetensors");
  Json architecture = read_json_object(fs::path(base.directory) / "config.json");
  architecture["dtype"] = is_bf16 ? "bfloat16" : "float32";
  architecture["torch_dtype"] = architecture["dtype"];  // transformers 4 reads this name.
  std::string family = base.decoder.model_type;
  family[0] = static_cast<char>(std::toupper(family[0]));
  architecture["architectures"] = Json::array({family + "ForCausalLM"});
  write_json_file(to / "config.json", architecture);
}

void write_adapter(const LoraConfig& lora, const BaseModel& base, const train::Manifest& manifest,
                   train::TensorSource& stored, const fs::path& to) {
  std::vector<train::ExportedTensor> tensors;
  for (const train::StoredTensor& tensor : manifest.tensors) {
    if (tensor.role == train::detail::TensorRole::parameter)
      tensors.push_back({"base_model.model." + tensor.name + ".weight", tensor.name, DType::f32});
  }
  train::write_safetensors(stored, tensors, manifest.step, to / "adapter_model.safetensors");
  write_json_file(to / "adapter_config.json", {{"peft_type", "LORA"},
                                               {"task_type", "CAUSAL_LM"},
                                               {"base_model_name_or_path", base.name},
                                               {"revision", base.lineage.value("revision", Json())},
                                               {"r", lora.rank},
                                               {"lora_alpha", lora.alpha_or_default()},
                                               {"lora_dropout", lora.dropout},
                                               {"target_modules", lora.targets},
                                               {"bias", "none"},
                                               {"inference_mode", true}});
}

}  // namespace

void export_model(const Config& config, const BaseModel& base, std::uint64_t step, const Json& lineage) {
  fs::path output = config.output;
  train::Checkpoints checkpoints(output / "checkpoints");
  std::vector<train::Checkpoints::Entry> entries = checkpoints.list();
  auto entry = std::ranges::find(entries, step, &train::Checkpoints::Entry::step);
  if (entry == entries.end()) throw_invalid("{} has no checkpoint of step {}", config.output, step);
  auto manifest = train::Manifest::parse(checkpoints.blobs().read(entry->blob));
  train::CheckpointReader stored(manifest, checkpoints.blobs(), false);

  auto replace = [&](const char* name, const auto& write_weights) {
    fs::path partial = output / ".partial";
    fs::remove_all(partial);
    fs::create_directories(partial / name);
    write_weights(partial / name);
    copy_tokenizer(config, base, partial / name);
    write_json_file(partial / name / "lineage.json", lineage);
    if (fs::exists(output / name)) fs::rename(output / name, partial / "previous");
    fs::rename(partial / name, output / name);
    fs::remove_all(partial);
  };
  if (config.lora)
    replace("adapter", [&](const fs::path& to) { write_adapter(*config.lora, base, manifest, stored, to); });
  replace("model", [&](const fs::path& to) { write_whole_model(config, base, manifest, stored, to); });
}

}  // namespace troupe::finetune
