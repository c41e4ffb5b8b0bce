// The files that the head of the current cluster keeps for all nodes. What a machine lacks it fetches from
// there or from other nodes (fetch.h), and keeps it in its own folder.
//
// Thread: any that may wait; each call makes a connection of its own. Errors: unavailable, not_found.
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
  // Sends those that the head lacks. They stay there as long as the name does.
  Result<void> share(const std::string& name, const std::vector<std::string>& blobs) const;
  Result<void> unshare(const std::string& name) const;  // and all names below it

 private:
  const BlobDirectory& here_;
  std::optional<std::string> head_;
};

}  // namespace troupe
