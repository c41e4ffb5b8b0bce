// The cache of prepared datasets. It keeps the last 32, each as a blob with the name data/TIME-KEY.
//
// The caller owns the object. Any thread; several programs may use one blob directory. Errors: as Blobs.
#pragma once

#include <optional>
#include <string>

#include "troupe/blob.h"
#include "troupe/data.h"

namespace troupe::data {

class DatasetCache {
 public:
  // Announces a hit, and repeats the summary of the run that created the dataset.
  std::optional<Prepared> find(const std::string& key, const std::string& input);
  // A dataset that lacks damaged files is never found again, so that each run reports the damage.
  Prepared add(const std::string& key, const std::string& path, const Report& report);

 private:
  void bind(const std::string& key, const std::string& blob);
  Blobs blobs_;
};

}  // namespace troupe::data
