#include "actors/serve/registry/weights.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>

#include "actors/serve/registry/companions.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kInspectedWeightBytes = 1 << 20;

bool has_any(std::string_view bytes, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return bytes.find(part) != bytes.npos; });
}

// torch.save also writes arguments, schedules and the states of optimizers and of random number generators.
// Its archive begins with a pickle that names the type of each tensor.
bool archive_has_parameters(std::string_view head) {
  using namespace std::string_view_literals;
  if (has_any(head, {"\x80\x02}q\0(X\5\0\0\0stateq"sv})) return false;  // The keys of an optimizer.
  return head.size() == kInspectedWeightBytes || !has_any(head, {"/data.pkl"}) ||
         has_any(head, {"FloatStorage", "HalfStorage", "BFloat16Storage", "DoubleStorage", "Int8Storage"});
}

// A list or a dictionary without arrays, such as the names of columns or a history of metrics.
bool is_plain_pickle(std::string_view head) {
  return is_pickled_container(head) && head.size() < kInspectedWeightBytes &&
         !has_any(head, {"numpy", "torch", "sklearn"});
}

// Returns the extension below those of compression. joblib also writes names such as scaler.gz.
std::string inner_extension(const std::string& path) {
  fs::path name = text::lowercase(path);
  if (!text::is_one_of(name.extension().string(), {".gz", ".xz", ".bz2", ".tar"})) return name.extension();
  std::string inner = inner_extension(name.stem());
  return inner.empty() ? ".joblib" : inner;
}

// The exports for other runtimes cannot be a part of a model that transformers runs (`is_pytorch`).
bool has_parameters(const ModelFile& file, bool is_beside_model, bool is_pytorch, Blobs& blobs) {
  std::string extension = inner_extension(file.path);
  if (text::is_one_of(extension, {".safetensors", ".skops"})) return true;
  if (text::is_one_of(extension, {".npy", ".npz"})) return is_beside_model;  // Elsewhere, they are data.
  if (text::is_one_of(extension, {".onnx", ".pt2", ".gguf", ".h5", ".hdf5", ".keras", ".pb", ".msgpack",
                                  ".plan", ".ubj", ".cbm"}))
    return !is_pytorch;
  if (!text::is_one_of(extension, {".pt", ".pth", ".ckpt", ".bin", ".ts", ".pkl", ".pickle", ".joblib",
                                   ".dill", ".sav", ".save"}))
    return false;
  std::string head = read_part(file, blobs, 0, kInspectedWeightBytes);
  if (head.starts_with("PK")) return archive_has_parameters(head);
  if (head.starts_with('\x80')) return !is_plain_pickle(head);
  return extension != ".ts" && !(extension == ".bin" && is_pytorch);
}

// The Trainer describes each of its checkpoints in this file.
bool is_in_checkpoint(const std::string& path, const std::vector<ModelFile>& files, const fs::path& model) {
  for (fs::path above = fs::path(path).parent_path(); !above.empty() && above != model;
       above = above.parent_path())
    if (find_file(files, above, "trainer_state.json") != nullptr) return true;
  return false;
}

// Heads and adapters are much smaller than their model. A copy in half precision is half as large, and may
// have several shards.
void erase_copies(std::vector<std::string>& weights, const std::set<std::string>& unused,
                  const std::vector<ModelFile>& files) {
  constexpr double kSmallestCopy = 0.45;
  auto group_of = [](const fs::path& path) { return path.parent_path() / path.extension(); };
  std::map<fs::path, std::uint64_t> used;
  std::map<std::pair<fs::path, std::string>, std::uint64_t> sizes;
  auto shards_of = [&](const fs::path& path) {
    std::string name = path.filename();
    return std::pair(group_of(path), name.substr(0, name.find_first_of("-.")));
  };
  for (const ModelFile& file : files) {
    if (unused.contains(file.path))
      sizes[shards_of(file.path)] += file.size;
    else if (file.path.ends_with(".safetensors") || file.path.ends_with(".bin"))
      used[group_of(file.path)] += file.size;
  }
  std::uint64_t model = 1;
  for (const auto& [group, size] : used) model = std::max(model, size);
  std::erase_if(weights, [&](const std::string& path) {
    return static_cast<double>(sizes[shards_of(path)]) >= kSmallestCopy * static_cast<double>(model);
  });
}

}  // namespace

std::vector<std::string> further_weights(const std::vector<std::string>& paths,
                                         const std::vector<ModelFile>& files, const ModelChoice& choice,
                                         Blobs& blobs) {
  const std::set<std::string> unused(paths.begin(), paths.end());
  std::set<fs::path> model_directories;
  for (const ModelFile& file : files)
    if (!unused.contains(file.path)) model_directories.insert(fs::path(file.path).parent_path());
  bool is_pytorch = choice.format == "huggingface";
  std::vector<std::string> out;
  for (const ModelFile& file : files) {
    bool is_beside_model = model_directories.contains(fs::path(file.path).parent_path());
    if (unused.contains(file.path) && has_parameters(file, is_beside_model, is_pytorch, blobs) &&
        !(is_pytorch && is_in_checkpoint(file.path, files, choice.file)))
      out.push_back(file.path);
  }
  if (is_pytorch) erase_copies(out, unused, files);
  return out;
}

}  // namespace troupe::serve
