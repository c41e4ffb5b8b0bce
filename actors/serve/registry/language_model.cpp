#include "actors/serve/registry/language_model.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/companions.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::string_view kFirstShard = "-00001-of-";
constexpr std::string_view kShardSuffix = "-00001-of-00002.gguf";  // Only its length matters.

// The keys that describe a GGUF model precede its vocabulary.
std::string gguf_metadata(const ModelFile& file, Blobs& blobs) {
  constexpr std::uint64_t kInspectedBytes = 64 << 10;
  std::string head = read_part(file, blobs, 0, kInspectedBytes);
  return head.substr(0, head.find("tokenizer.ggml.tokens"));
}

bool has_gguf_key(const ModelFile& file, Blobs& blobs, std::string_view suffix) {
  return gguf_metadata(file, blobs).find(suffix) != std::string::npos;
}

// A key is followed by the type of its value, which is 4 for a 32-bit integer, and then by the value.
std::uint64_t gguf_integer(std::string_view metadata, std::string suffix) {
  suffix.append("\4\0\0\0", 4);
  std::uint32_t value = 0;
  if (std::size_t at = metadata.find(suffix); at != std::string_view::npos)
    metadata.substr(at + suffix.size()).copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

bool is_projector(const ModelFile& file) {
  return file.path.ends_with(".gguf") &&
         std::filesystem::path(file.path).filename().string().find("mmproj") != std::string::npos;
}

// Returns the end of a name such as model-00002-of-00003.gguf, or an empty string.
std::string_view shard_suffix(std::string_view name) {
  if (name.size() < kShardSuffix.size()) return {};
  std::string_view suffix = name.substr(name.size() - kShardSuffix.size());
  auto matches = [](char given, char example) {
    return given == example || (std::isdigit(example) != 0 && given >= '0' && given <= '9');
  };
  return std::ranges::equal(suffix, kShardSuffix, matches) ? suffix : std::string_view();
}

nlohmann::json read_model_config(const std::vector<ModelFile>& files, const std::string& directory,
                                 const char* name, Blobs& blobs) {
  const ModelFile* file = find_file(files, directory, name);
  if (file == nullptr) return nlohmann::json::object();
  auto config = nlohmann::json::parse(text::to_utf8(blobs.read(file->blob), name), nullptr, false);
  return config.is_object() ? config : nlohmann::json::object();
}

}  // namespace

GgufKind gguf_kind(const ModelFile& file, Blobs& blobs) {
  if (is_projector(file)) return GgufKind::projector;
  if (std::string_view shard = shard_suffix(file.path); !shard.empty() && !shard.starts_with(kFirstShard))
    return GgufKind::later_shard;
  return has_gguf_key(file, blobs, "adapter.type") ? GgufKind::adapter : GgufKind::model;
}

std::vector<std::string> gguf_shards(const std::string& name) {
  std::string suffix(shard_suffix(name));
  std::vector<std::string> out = {name};
  int count = suffix.empty() ? 1 : std::atoi(suffix.c_str() + kFirstShard.size());
  for (int shard = 2; shard <= count; ++shard)
    out.push_back(
        fmt::format("{}-{:05}-of-{:05}.gguf", name.substr(0, name.size() - suffix.size()), shard, count));
  return out;
}

GgufContext gguf_context(const ModelFile& file, Blobs& blobs) {
  constexpr std::uint64_t kBytesPerKeyAndValue = 4;
  std::string metadata = gguf_metadata(file, blobs);
  std::uint64_t heads = std::max<std::uint64_t>(gguf_integer(metadata, ".attention.head_count"), 1);
  std::uint64_t cached_heads = gguf_integer(metadata, ".attention.head_count_kv");
  std::uint64_t head_size = gguf_integer(metadata, ".attention.key_length");
  if (head_size == 0) head_size = gguf_integer(metadata, ".embedding_length") / heads;
  return {gguf_integer(metadata, ".context_length"),
          kBytesPerKeyAndValue * gguf_integer(metadata, ".block_count") *
              (cached_heads > 0 ? cached_heads : heads) * head_size};
}

std::string projector_of(const std::vector<ModelFile>& files, const std::string& file) {
  if (!file.ends_with(".gguf") || std::ranges::count_if(files, is_projector) != 1) return "";
  return std::ranges::find_if(files, is_projector)->path;
}

bool generates_text(const std::vector<ModelFile>& files, const std::string& directory, Blobs& blobs) {
  if (find_file(files, directory, "modules.json") != nullptr) return false;  // It is an embedding model.
  nlohmann::json config = read_model_config(files, directory, "config.json", blobs);
  const nlohmann::json& architectures = config["architectures"];
  if (!architectures.is_array() || architectures.empty() || !architectures[0].is_string()) return false;
  std::string name = architectures[0];
  if (name.ends_with("ForCausalLM") || name.ends_with("LMHeadModel")) return true;
  // Vision-language models have this suffix, and so do T5 and Whisper.
  return name.ends_with("ForConditionalGeneration") && !config.contains("decoder_start_token_id") &&
         config.value("is_encoder_decoder", nlohmann::json()) != true;
}

bool is_embedding_model(const std::vector<ModelFile>& files, const std::string& file, Blobs& blobs) {
  if (!file.ends_with(".gguf")) return find_file(files, file, "modules.json") != nullptr;
  const ModelFile* gguf = find_file(files, ".", file);
  return gguf != nullptr && has_gguf_key(*gguf, blobs, ".pooling_type");
}

std::vector<std::string> adapters_in(const std::vector<ModelFile>& files, Blobs& blobs) {
  if (find_file(files, ".", "adapter_config.json") != nullptr) return {"."};
  std::vector<std::string> out;
  for (const ModelFile& file : files) {
    if (file.path.ends_with("/adapter_config.json"))
      out.push_back(std::filesystem::path(file.path).parent_path());
    else if (file.path.ends_with(".gguf") && gguf_kind(file, blobs) == GgufKind::adapter)
      out.push_back(file.path);
  }
  return out;
}

bool adapts_other_task(const std::vector<ModelFile>& files, const std::string& directory, Blobs& blobs) {
  nlohmann::json task = read_model_config(files, directory, "adapter_config.json", blobs)["task_type"];
  return task.is_string() && task != "CAUSAL_LM";
}

int adapter_rank(const std::vector<ModelFile>& files, const std::string& file, Blobs& blobs) {
  nlohmann::json config = read_model_config(files, file, "adapter_config.json", blobs);
  int rank = config["r"].is_number_integer() ? config["r"].get<int>() : 0;
  for (const nlohmann::json& layer : config["rank_pattern"])
    if (layer.is_number_integer()) rank = std::max(rank, layer.get<int>());
  return rank;
}

}  // namespace troupe::serve
