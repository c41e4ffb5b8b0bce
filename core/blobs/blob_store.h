// A place where blobs are kept: a folder, or a bucket of S3.
//
// Thread: any; several processes may use one. What was added or bound is there for good when the call
// returns.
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

  // Their hash; what is there already is not written again.
  virtual Result<std::string> add(std::string_view bytes) const = 0;
  virtual Result<std::string> add_file(const std::string& path) const = 0;
  virtual bool has(const std::string& blob) const = 0;
  virtual Result<std::string> read(const std::string& blob) const = 0;  // not_found; mismatch: it is damaged

  // A name has parts with slashes between them. `before`: the blob that it must have had; empty: none.
  // already_exists: it has another one. `needed`: blobs that stay as long as the name. not_found: one of them
  // is not there (any more: those without a name may be removed until they have one).
  virtual Result<void> bind(const std::string& name, const std::string& blob,
                            const std::optional<std::string>& before,
                            const std::vector<std::string>& needed) const = 0;
  virtual Result<void> unbind(const std::string& name) const = 0;
  virtual Result<std::string> find(const std::string& name) const = 0;  // not_found
  // Those that begin so, and what they name, in order.
  virtual Result<std::vector<std::pair<std::string, std::string>>> list(
      const std::string& directory) const = 0;
  // Removes blobs that no name needs: these at once, all others a day after they were added last, since their
  // names may be about to come. Their bytes.
  virtual Result<std::uint64_t> collect(const std::vector<std::string>& at_once) const = 0;

 protected:
  BlobStore() = default;
  BlobStore(const BlobStore&) = default;
  BlobStore(BlobStore&&) = default;
  BlobStore& operator=(const BlobStore&) = default;
  BlobStore& operator=(BlobStore&&) = default;
};

}  // namespace troupe
