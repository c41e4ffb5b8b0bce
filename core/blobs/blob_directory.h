// Files by the hash of their content, and names for some of them, in a folder:
//
//   FOLDER/format       "troupe blobs 1"
//   FOLDER/files/ab/…   a blob, called by its SHA-256 in hexadecimal digits
//   FOLDER/names/…      a name such as models/digits/versions/1, and in it the blob's hash, then those of others that
//                       it needs, a line each
//
// A blob never changes, so it may be copied anywhere and kept. Thread: any; several processes may use one
// folder. Lifetime: the folder's. What was added is on the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"
#include "core/blobs/blob_store.h"
#include "core/blobs/blob_writer.h"

namespace troupe {

// $TROUPE_BLOBS, else $TROUPE_HOME/blobs.
Result<std::string> blobs_path();
// The head keeps the blobs of each user in a store of their own. An empty name means the cluster token.
Result<std::string> blobs_path_of(const std::string& user);

class BlobDirectory : public BlobStore {
 public:
  // Makes the folder if there is none. mismatch: it was written by a newer version.
  static Result<BlobDirectory> open(const std::string& path);

  Result<std::string> add(std::string_view bytes) const override;
  Result<std::string> add_file(const std::string& path) const override;
  Result<BlobWriter> write() const { return BlobWriter::begin(path_); }  // one that comes piece by piece
  bool has(const std::string& blob) const override;
  std::string path_of(const std::string& blob) const;
  Result<std::string> read(const std::string& blob) const override;
  // From there on; the last one is smaller than the others.
  static constexpr std::size_t kPiece = std::size_t{1} << 20;
  Result<std::string> read_piece(const std::string& blob, std::uint64_t at) const;

  Result<void> bind(const std::string& name, const std::string& blob,
                    const std::optional<std::string>& before = std::nullopt,
                    const std::vector<std::string>& needed = {}) const override;
  // The same for blobs that may be yet to come: nobody removes them then.
  Result<void> bind_ahead(const std::string& name, const std::vector<std::string>& blobs) const;
  Result<void> unbind(const std::string& name) const override;
  Result<std::string> find(const std::string& name) const override;
  Result<std::vector<std::pair<std::string, std::string>>> list(const std::string& directory) const override;
  Result<std::uint64_t> collect(const std::vector<std::string>& at_once) const override;

 private:
  explicit BlobDirectory(std::string path) : path_(std::move(path)) {}
  Result<std::string> place_of(const std::string& name) const;
  Result<std::string> read_range(const std::string& blob, std::uint64_t offset, std::uint64_t max_size) const;
  Result<std::set<std::string>> needed() const;

  std::string path_;
};

}  // namespace troupe
