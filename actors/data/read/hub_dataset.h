// A dataset on the Hugging Face Hub, whose files the Python package huggingface_hub downloads to its cache.
//
// The caller owns the object. Any thread. Errors: those of PythonWorker.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/data/read/dataset_layout.h"

namespace troupe::data {

class HubDataset {
 public:
  // Accepts hf://datasets/OWNER/NAME, and OWNER/NAME unless that looks like a local path. @REVISION may
  // follow, and after hf://, so may a path in the dataset. Returns nothing for other places.
  static std::optional<HubDataset> find(const std::string& place);

  const DatasetListing& listing() const { return listing_; }
  const std::string& warning() const { return warning_; }               // If the listing is from the cache.
  std::vector<std::string> download(const RelativePaths& names) const;  // Returns the local paths.

 private:
  HubDataset(const std::string& name, const std::string& revision, const std::string& inner_path);

  std::string name_;
  std::string commit_;
  std::string warning_;
  DatasetListing listing_;
};

}  // namespace troupe::data
