// Blobs: files that other processes and machines need, called by the hash of their content. They stay as long
// as a name needs them, also without a cluster; those that none needs may go a day after they were added.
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

namespace troupe {

class Blobs {
 public:
  Blobs();  // those of this user: $TROUPE_BLOBS, else $TROUPE_HOME/blobs
  // Opens a directory, which is created if needed, or "s3://BUCKET/PREFIX" with the AWS settings described in
  // docs/operations/s3.md. Several nodes may share either. Throws InvalidArgument if a setting is wrong or no
  // credentials are configured, and Unavailable if the bucket or the credential source cannot be reached.
  explicit Blobs(const std::string& place);

  // The blob's name: 64 hexadecimal digits.
  std::string add(std::string_view bytes);
  std::string add_file(const std::string& path);
  bool has(const std::string& blob) const { return store().has(blob); }
  // Where it lies on this machine. It is not to be changed. One that is missing here is fetched from the
  // cluster.
  std::string path(const std::string& blob);
  std::string read(const std::string& blob);

  // A name of its own, with slashes: "models/mine". With `before` only if it names that blob still (empty:
  // none). `needed`: others that stay as long as the name does. NotFound: one of them is not there.
  void bind(const std::string& name, const std::string& blob,
            const std::optional<std::string>& before = std::nullopt,
            const std::vector<std::string>& needed = {});
  void unbind(const std::string& name);
  std::string find(const std::string& name);
  // All names in a folder of names, with their blobs.
  std::vector<std::pair<std::string, std::string>> list(const std::string& folder);
  // Gives them to the current cluster, whose head keeps them for all machines as long as the name is shared.
  void share(const std::string& name, const std::vector<std::string>& blobs);
  void unshare(const std::string& name);  // and all names below it
  // Removes what no name needs: these blobs at once, others a day after they were added. The bytes that are
  // free now.
  std::uint64_t collect(const std::vector<std::string>& at_once = {});

 private:
  const BlobStore& store() const { return far_ ? *far_ : directory_; }

  BlobDirectory directory_;               // for a bucket: this user's, which keeps what was read as a file
  std::shared_ptr<const BlobStore> far_;  // the bucket
};

}  // namespace troupe
