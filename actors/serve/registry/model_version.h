// The description of one version of a model.
//
// Plain data; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace troupe::serve {

struct ModelFile {
  std::string path;  // Relative to the model's directory, with forward slashes.
  std::string blob;
  std::uint64_t size = 0;  // In bytes.
};

struct ModelVersion {
  std::string model;
  std::uint32_t number = 0;  // Numbers start at 1.
  std::string record;        // The blob that stores this description.
  std::string id;            // 12 digits that depend only on the files.
  std::string format;        // As in ModelChoice (format.h), "lora" or "files".
  std::int64_t created = 0;  // Unix seconds
  std::vector<ModelFile> files;
  std::vector<std::pair<std::string, std::string>> facts;  // Metadata, such as its origin and its metrics.
  std::vector<std::string> labels;                         // For example, stable or canary.

  std::vector<std::string> blobs() const {
    std::vector<std::string> out;
    for (const ModelFile& file : files) out.push_back(file.blob);
    return out;
  }
  std::string name() const { return model + " version " + std::to_string(number); }
};

}  // namespace troupe::serve
