// What is known of one version of a model.
//
// Plain data; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace troupe::serve {

struct ModelFile {
  std::string path;  // in the model's folder, with slashes
  std::string blob;
  std::uint64_t size = 0;  // bytes
};

struct ModelVersion {
  std::string model;
  std::uint32_t number = 0;  // from 1
  std::string record;        // the blob that says all this
  std::string id;            // 12 digits that follow from the files alone
  std::string format;        // As in ModelChoice (format.h), "lora" or "files".
  std::int64_t created = 0;  // Unix seconds
  std::vector<ModelFile> files;
  std::vector<std::pair<std::string, std::string>> facts;  // where it comes from, and how good it is
  std::vector<std::string> labels;                         // stable, canary

  std::vector<std::string> blobs() const {
    std::vector<std::string> out;
    for (const ModelFile& file : files) out.push_back(file.blob);
    return out;
  }
  std::string name() const { return model + " version " + std::to_string(number); }
};

}  // namespace troupe::serve
