#include "actors/serve/registry/companions.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>

#include "actors/serve/registry/language_model.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;

// The messages of onnx.proto that can contain a tensor.
enum class OnnxMessage : unsigned char { model, function, graph, node, attribute, sparse, tensor, entry };

struct OnnxField {
  OnnxMessage parent;
  std::uint64_t number;
  OnnxMessage type;
};

constexpr OnnxField kOnnxFields[] = {
    {OnnxMessage::model, 7, OnnxMessage::graph},      {OnnxMessage::model, 25, OnnxMessage::function},
    {OnnxMessage::function, 7, OnnxMessage::node},    {OnnxMessage::graph, 1, OnnxMessage::node},
    {OnnxMessage::graph, 5, OnnxMessage::tensor},     {OnnxMessage::graph, 15, OnnxMessage::sparse},
    {OnnxMessage::node, 5, OnnxMessage::attribute},   {OnnxMessage::attribute, 5, OnnxMessage::tensor},
    {OnnxMessage::attribute, 6, OnnxMessage::graph},  {OnnxMessage::attribute, 10, OnnxMessage::tensor},
    {OnnxMessage::attribute, 11, OnnxMessage::graph}, {OnnxMessage::sparse, 1, OnnxMessage::tensor},
    {OnnxMessage::sparse, 2, OnnxMessage::tensor},    {OnnxMessage::tensor, 13, OnnxMessage::entry}};

// Walks the wire format of Protocol Buffers, and skips the weights without reading them.
class OnnxScanner {
 public:
  explicit OnnxScanner(const std::string& path) : in_(path, std::ios::binary) {}

  std::set<std::string> scan(std::uint64_t size) && {
    read_message(OnnxMessage::model, size, 0);
    return std::move(locations_);
  }

 private:
  static constexpr int kMaxDepth = 100;
  static constexpr std::uint64_t kMaxPath = 4096;

  std::optional<std::uint64_t> read_varint() {
    std::uint64_t value = 0;
    for (int shift = 0; shift < 64; shift += 7) {
      int byte = in_.get();
      if (byte < 0) return std::nullopt;
      ++position_;
      value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
      if ((byte & 0x80) == 0) return value;
    }
    return std::nullopt;
  }

  // Returns the bytes that remain of the field with this tag.
  std::optional<std::uint64_t> read_size(std::uint64_t tag) {
    switch (tag & 7) {
      case 0:
        return read_varint() ? std::optional<std::uint64_t>(0) : std::nullopt;
      case 1:
        return 8;
      case 2:
        return read_varint();
      case 5:
        return 4;
      default:
        return std::nullopt;
    }
  }

  std::string read_text(std::uint64_t size) {
    std::string text(size, '\0');
    in_.read(text.data(), static_cast<std::streamsize>(size));
    position_ += size;
    return text;
  }

  void skip_to(std::uint64_t end) {
    if (end - position_ <= kMaxPath)
      in_.ignore(static_cast<std::streamsize>(end - position_));  // A seek would discard the buffer.
    else
      in_.seekg(static_cast<std::streamoff>(end));
    position_ = end;
  }

  bool read_message(OnnxMessage type, std::uint64_t end, int depth) {
    std::string key;
    while (position_ < end) {
      std::optional<std::uint64_t> tag = read_varint();
      if (!tag) return false;
      std::optional<std::uint64_t> size = read_size(*tag);
      if (!size || position_ > end || *size > end - position_ || depth > kMaxDepth) return false;
      std::uint64_t number = *tag >> 3;
      std::uint64_t field_end = position_ + *size;
      if (type == OnnxMessage::entry && *size <= kMaxPath) {
        std::string text = read_text(*size);
        if (number == 1) key = text;
        if (number == 2 && key == "location") locations_.insert(text);
      }
      for (const OnnxField& field : kOnnxFields) {
        if (field.parent == type && field.number == number && !read_message(field.type, field_end, depth + 1))
          return false;
      }
      skip_to(field_end);
    }
    return true;
  }

  std::ifstream in_;
  std::uint64_t position_ = 0;
  std::set<std::string> locations_;
};

class CompanionCheck {
 public:
  CompanionCheck(const std::vector<ModelFile>& files, Blobs& blobs, std::string directory)
      : files_(files), blobs_(blobs), directory_(std::move(directory)) {}

  const ModelFile* find(const std::string& name) const { return find_file(files_, directory_, name); }

  void require(const std::string& name, const std::string& needed_by) {
    constexpr std::uint64_t kMaxPointerBytes = 1024;
    const ModelFile* file = find(name);
    if (file == nullptr)
      problems.push_back(fmt::format("{} needs {}, which is missing", needed_by, name));
    else if (file->size < kMaxPointerBytes && blobs_.read(file->blob).starts_with("version https://git-lfs"))
      problems.push_back(fmt::format("{} is only a Git LFS pointer; run `git lfs pull`", file->path));
  }

  // Returns null if the file is missing or invalid.
  nlohmann::json read_json(const std::string& name) const {
    const ModelFile* file = find(name);
    if (file == nullptr) return {};
    return nlohmann::json::parse(text::to_utf8(blobs_.read(file->blob), name), nullptr, false);
  }

  std::vector<std::string> problems;

 private:
  const std::vector<ModelFile>& files_;
  Blobs& blobs_;
  std::string directory_;
};

void check_weights(CompanionCheck& check) {
  for (std::string name : {"model.safetensors", "pytorch_model.bin"}) {
    if (check.find(name) != nullptr) return check.require(name, "config.json");
    nlohmann::json index = check.read_json(name += ".index.json");
    if (!index.is_object() || !index.contains("weight_map")) continue;
    std::set<std::string> shards;
    for (const auto& shard : index["weight_map"])
      if (shard.is_string()) shards.insert(shard.get<std::string>());
    for (const std::string& shard : shards) check.require(shard, name);
    return;
  }
  if (check.find("adapter_config.json") != nullptr)
    check.problems.emplace_back(kMergeAdapter);
  else
    check.require("model.safetensors.index.json", "a model in several shards");
}

void check_hugging_face(CompanionCheck& check) {
  check_weights(check);
  nlohmann::json config = check.read_json("config.json");
  // Without these files, transformers creates a tokenizer with an empty vocabulary.
  constexpr const char* kVocabularies[] = {"tokenizer.json",         "vocab.txt",    "vocab.json",
                                           "tokenizer.model",        "spiece.model", "spm.model",
                                           "sentencepiece.bpe.model"};
  // A classifier of audio keeps the vocab_size of the model for speech from which it was derived.
  bool classifies_media = config.is_object() && check.find("preprocessor_config.json") != nullptr &&
                          config["architectures"].dump().find("Classification") != std::string::npos;
  if (config.is_object() && config.contains("vocab_size") && !classifies_media &&
      std::ranges::none_of(kVocabularies, [&](const char* name) { return check.find(name) != nullptr; })) {
    check.problems.emplace_back(
        "the tokenizer is missing (tokenizer.json); save it in the same directory with "
        "tokenizer.save_pretrained()");
  }
}

std::vector<std::string> check_sentence_modules(const std::vector<SentenceModule>& modules,
                                                const std::vector<ModelFile>& files, Blobs& blobs) {
  std::vector<std::string> problems;
  for (const SentenceModule& module : modules) {
    CompanionCheck check(files, blobs, module.kind == "Pooling" ? "." : module.directory);
    if (module.kind == "Pooling") check.require(module.directory + "/config.json", "modules.json");
    if (module.kind == "Transformer") check_hugging_face(check);
    problems.insert(problems.end(), check.problems.begin(), check.problems.end());
  }
  return problems;
}

}  // namespace

const ModelFile* find_file(const std::vector<ModelFile>& files, const std::string& directory,
                           const std::string& name) {
  std::string path = (fs::path(directory) / name).lexically_normal();
  auto found = std::ranges::find(files, path, &ModelFile::path);
  return found == files.end() ? nullptr : &*found;
}

std::string read_part(const ModelFile& file, Blobs& blobs, std::uint64_t offset, std::uint64_t size) {
  std::ifstream in(blobs.path(file.blob), std::ios::binary);
  std::string bytes(size, '\0');
  in.seekg(static_cast<std::streamoff>(offset)).read(bytes.data(), static_cast<std::streamsize>(size));
  bytes.resize(static_cast<std::size_t>(in.gcount()));
  return bytes;
}

bool is_pickled_container(std::string_view head) {
  constexpr std::size_t kFrameBytes = 9;
  std::size_t first = head.size() > 2 && head[2] == '\x95' ? 2 + kFrameBytes : 2;
  return first < head.size() && std::string_view("]}()").find(head[first]) != std::string_view::npos;
}

bool mentions_file(std::string_view description, std::string_view name) {
  auto is_boundary = [&](std::size_t at) {
    return at >= description.size() || std::string_view(" /:'\"\r\n").find(description[at]) != name.npos;
  };
  for (std::size_t at = 0; !name.empty() && (at = description.find(name, at)) != name.npos; ++at)
    if (is_boundary(at - 1) && is_boundary(at + name.size())) return true;
  return false;
}

std::set<std::string> external_data_of(const std::string& onnx_path) {
  std::error_code error;
  std::uint64_t size = fs::file_size(onnx_path, error);
  return error ? std::set<std::string>() : OnnxScanner(onnx_path).scan(size);
}

std::vector<SentenceModule> sentence_modules(const std::vector<ModelFile>& files,
                                             const std::string& directory, Blobs& blobs) {
  std::vector<SentenceModule> out;
  nlohmann::json modules = CompanionCheck(files, blobs, directory).read_json("modules.json");
  if (!modules.is_array()) return out;
  for (nlohmann::json& module : modules) {
    if (!module.is_object() || !module["type"].is_string() || !module["path"].is_string()) continue;
    std::string type = module["type"];
    std::string path =
        (fs::path(directory) / module["path"].get<std::string>() / "").lexically_normal().parent_path();
    out.push_back({type.substr(type.rfind('.') + 1), path.empty() ? "." : path});
    if (out.back().kind != "Router" && out.back().kind != "Asym") continue;
    CompanionCheck router(files, blobs, out.back().directory);
    nlohmann::json config =
        router.read_json(router.find("router_config.json") ? "router_config.json" : "config.json");
    if (!config.is_object()) continue;
    for (const auto& route : config["types"].items())
      out.push_back({"", (fs::path(path) / route.key()).lexically_normal()});
  }
  return out;
}

std::vector<std::string> missing_companions(const ModelChoice& choice, const std::vector<ModelFile>& files,
                                            Blobs& blobs) {
  // TritonRepository::read() and MLflow check their files.
  if (choice.format == "triton" || choice.format == "mlflow") return {};
  fs::path path(choice.file);
  bool is_directory = choice.format == "huggingface";
  if (auto modules = is_directory ? sentence_modules(files, path, blobs) : std::vector<SentenceModule>();
      !modules.empty())
    return check_sentence_modules(modules, files, blobs);
  CompanionCheck check(files, blobs, is_directory ? path : path.parent_path());
  if (is_directory)
    check_hugging_face(check);
  else
    for (const std::string& name : gguf_shards(path.filename())) check.require(name, "the model");
  if (const ModelFile* file = check.find(path.filename()); file != nullptr && choice.format == "onnx")
    for (const std::string& name : external_data_of(blobs.path(file->blob))) check.require(name, choice.file);
  if (const ModelFile* file = check.find(path.filename());
      choice.format == "gguf" && check.problems.empty() && read_part(*file, blobs, 0, 4) != "GGUF")
    check.problems.push_back(fmt::format("{} is not a GGUF file; download it again", choice.file));
  return std::move(check.problems);
}

}  // namespace troupe::serve
