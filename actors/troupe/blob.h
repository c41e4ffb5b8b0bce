// Blobs are files for other processes and machines, identified by the hash of their content. A blob is kept
// while a name refers to it, even without a cluster. Other blobs may be removed a day after they were added.
//
//   troupe::Blobs blobs;
//   std::string blob = blobs.add_file("model.bin");
//   blobs.bind("models/mine", blob);
//   std::ifstream in(blobs.path(blobs.find("models/mine")));
//
// Thread: any. Errors: NotFound, AlreadyExists, Failure (the disk is full).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/blobs/blob_directory.h"
#include "troupe/detail/library_abi.h"

namespace troupe {

class Blobs {
 public:
  Blobs();  // Opens this user's blobs in $TROUPE_BLOBS (default: $TROUPE_HOME/blobs).
  // Opens a directory, which is created if needed, or "s3://BUCKET/PREFIX" with the AWS settings described in
  // docs/operations/s3.md. Several nodes may share either. Throws InvalidArgument if a setting is wrong or no
  // credentials are configured, and Unavailable if the bucket or the credential source cannot be reached.
  explicit Blobs(const std::string& location);

  // These return the blob's hash, which has 64 hexadecimal digits.
  std::string add(std::string_view bytes);
  std::string add_file(const std::string& path);
  bool has(const std::string& blob) const { return store().has(blob); }
  // Returns the path of a local file, which must not be modified. A missing blob is fetched from the cluster.
  std::string path(const std::string& blob);
  std::string read(const std::string& blob);

  // Binds a name such as "models/mine" to a blob. If `before` is set, the name must still refer to that blob,
  // or be unbound if it is empty. The name also keeps the `needed` blobs. Throws NotFound if one is missing.
  void bind(const std::string& name, const std::string& blob,
            const std::optional<std::string>& before = std::nullopt,
            const std::vector<std::string>& needed = {});
  void unbind(const std::string& name);
  std::string find(const std::string& name);
  // Returns all names in a directory of names, with their blobs.
  std::vector<std::pair<std::string, std::string>> list(const std::string& directory);
  // Sends blobs to the current cluster, whose head keeps them for all machines while the name is shared.
  void share(const std::string& name, const std::vector<std::string>& blobs);
  void unshare(const std::string& name);  // Also unshares all names below it.
  // Removes blobs that no name needs: those in `at_once` immediately, and others a day after they were added.
  // Returns the number of bytes freed.
  std::uint64_t collect(const std::vector<std::string>& at_once = {});

 private:
  const BlobStore& store() const { return bucket_ ? *bucket_ : directory_; }

  BlobDirectory directory_;                  // With a bucket, this user's directory, which caches files.
  std::shared_ptr<const BlobStore> bucket_;  // The bucket, if any.
};

}  // namespace troupe
