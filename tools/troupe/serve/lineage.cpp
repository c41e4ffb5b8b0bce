#include "tools/troupe/serve/lineage.h"

#include <fmt/core.h>

#include "actors/serve/registry/companions.h"
#include "tools/client/table.h"

namespace troupe::tools {

nlohmann::ordered_json read_lineage(const serve::ModelVersion& version, Blobs& blobs) {
  constexpr std::uint64_t kMaxSize = 16 << 20;
  constexpr int kMaxDepth = 200;
  // The second path applies to an entire output directory, as `troupe sweep best --push` registers it.
  for (const char* directory : {".", "model"}) {
    const serve::ModelFile* file = serve::find_file(version.files, directory, "lineage.json");
    if (file == nullptr) continue;
    auto is_shallow = [](int depth, auto, const auto&) { return depth < kMaxDepth; };
    auto lineage =
        nlohmann::ordered_json::parse(serve::read_part(*file, blobs, 0, kMaxSize), is_shallow, false);
    if (lineage.is_object()) return lineage;
    fmt::print(stderr, "warning: {} is not a JSON object of at most 16MiB, so it is not shown\n", file->path);
  }
  return nullptr;
}

std::string describe_lineage(const nlohmann::ordered_json& lineage, std::size_t depth) {
  constexpr std::size_t kMaxLine = 1000;
  std::string lines;
  for (const auto& [name, value] : lineage.items()) {
    if (name == "version") continue;
    lines += std::string(2 * depth, ' ') + one_line(name, kMaxLine) + ":";
    if (value.is_object())
      lines += "\n" + describe_lineage(value, depth + 1);
    else
      lines += " " + one_line(value.is_string() ? value.get<std::string>() : value.dump(), kMaxLine) + "\n";
  }
  return lines;
}

}  // namespace troupe::tools
