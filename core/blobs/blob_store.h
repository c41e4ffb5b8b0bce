// The interface of a blob store, which is a directory or an S3 bucket.
//
// Thread-safe, and several processes may share a store. Changes are durable when the call returns.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/error.h"

namespace troupe {

class BlobStore {
 public:
  virtual ~BlobStore() = default;

  // Returns the hash of the bytes. An existing blob is not written again.
  virtual Result<std::string> add(std::string_view bytes) const = 0;
  virtual Result<std::string> add_file(const std::string& path) const = 0;
  virtual bool has(const std::string& blob) const = 0;
  virtual Result<std::string> read(const std::string& blob) const = 0;  // not_found; mismatch if corrupt

  // Points a slash-separated name at a blob. Fails with already_exists unless the name's current blob is
  // `before`, where an empty string means none. The blobs in `needed` are retained as long as the name. Fails
  // with not_found if one of them is missing, as unnamed blobs may be collected.
  virtual Result<void> bind(const std::string& name, const std::string& blob,
                            const std::optional<std::string>& before,
                            const std::vector<std::string>& needed) const = 0;
  virtual Result<void> unbind(const std::string& name) const = 0;
  virtual Result<std::string> find(const std::string& name) const = 0;  // not_found
  // Returns the names below `directory` and their blobs, in order.
  virtual Result<std::vector<std::pair<std::string, std::string>>> list(
      const std::string& directory) const = 0;
  // Removes unreferenced blobs and returns the bytes freed. Those in `at_once` are removed immediately, and
  // the others a day after they were last added, because they may be about to get a name.
  virtual Result<std::uint64_t> collect(const std::vector<std::string>& at_once) const = 0;

 protected:
  BlobStore() = default;
  BlobStore(const BlobStore&) = default;
  BlobStore(BlobStore&&) = default;
  BlobStore& operator=(const BlobStore&) = default;
  BlobStore& operator=(BlobStore&&) = default;
};

}  // namespace troupe
