// The blobs that the current cluster's head stores for all nodes. A machine fetches missing blobs from the
// head or from other nodes (fetch.h), and caches them in its own directory.
//
// Thread: any that may block. Each call opens its own connection. Errors: unavailable, not_found.
#pragma once

#include <string>
#include <vector>

#include "core/blobs/blob_directory.h"

namespace troupe {

class ClusterBlobs {
 public:
  // `head` is as in find_cluster().
  explicit ClusterBlobs(const BlobDirectory& here, std::optional<std::string> head = {})
      : here_(here), head_(std::move(head)) {}

  Result<void> fetch(const std::string& blob) const;
  // Uploads the blobs that the head lacks. The head retains them as long as the name exists.
  Result<void> share(const std::string& name, const std::vector<std::string>& blobs) const;
  Result<void> unshare(const std::string& name) const;  // Also removes all names below it.

 private:
  const BlobDirectory& here_;
  std::optional<std::string> head_;
};

}  // namespace troupe
