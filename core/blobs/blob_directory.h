// A content-addressed store of files, with optional names, in a directory:
//
//   DIR/format       "troupe blobs 1"
//   DIR/files/ab/…   a blob, named by its SHA-256 in hexadecimal
//   DIR/names/…      a name such as models/digits/versions/1; the file has the blob's hash, followed by
//                    the hashes of its dependencies, one per line
//
// Blobs are immutable, so they can be copied and cached. Thread-safe, and several processes may share a
// directory. Blobs live as long as the directory, and are on disk once they have been added.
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
  // Creates the directory if necessary. Fails with mismatch if a newer version wrote it.
  static Result<BlobDirectory> open(const std::string& path);

  Result<std::string> add(std::string_view bytes) const override;
  Result<std::string> add_file(const std::string& path) const override;
  Result<BlobWriter> write() const { return BlobWriter::begin(path_); }  // Adds a blob in chunks.
  bool has(const std::string& blob) const override;
  std::string path_of(const std::string& blob) const;
  Result<std::string> read(const std::string& blob) const override;
  // The chunk size of read_piece(). The last chunk of a blob is smaller.
  static constexpr std::size_t kPiece = std::size_t{1} << 20;
  Result<std::string> read_piece(const std::string& blob, std::uint64_t at) const;

  Result<void> bind(const std::string& name, const std::string& blob,
                    const std::optional<std::string>& before = std::nullopt,
                    const std::vector<std::string>& needed = {}) const override;
  // Like bind(), but the blobs may be added later. The name protects them from garbage collection.
  Result<void> bind_ahead(const std::string& name, const std::vector<std::string>& blobs) const;
  Result<void> unbind(const std::string& name) const override;
  Result<std::string> find(const std::string& name) const override;
  Result<std::vector<std::pair<std::string, std::string>>> list(const std::string& directory) const override;
  Result<std::uint64_t> collect(const std::vector<std::string>& at_once) const override;
  void collect_hourly() const;  // A collection scans every file, so this skips it if the last one is recent.

 private:
  explicit BlobDirectory(std::string path) : path_(std::move(path)) {}
  Result<std::string> path_of_name(const std::string& name) const;
  Result<std::string> read_range(const std::string& blob, std::uint64_t offset, std::uint64_t max_size) const;
  Result<std::set<std::string>> needed() const;

  std::string path_;
};

}  // namespace troupe
