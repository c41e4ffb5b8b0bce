// A blob store below a prefix of an S3 bucket, with the layout of a blob directory: files/ab/…, names/….
//
// Thread-safe, and the requests of several threads run concurrently. A blob has at most 5 GB. Names are
// updated with conditional writes, which detect concurrent changes.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/blobs/blob_store.h"
#include "core/s3/client.h"
#include "core/s3/listing.h"

namespace troupe::s3 {

class Bucket : public BlobStore {
 public:
  // Fails with invalid_argument for a bad address or setting, with not_found if the bucket does not exist,
  // and with mismatch if a newer version wrote it.
  static Result<std::shared_ptr<const Bucket>> open(const std::string& address);

  Result<std::string> add(std::string_view bytes) const override;
  Result<std::string> add_file(const std::string& path) const override;
  bool has(const std::string& blob) const override;
  Result<std::string> read(const std::string& blob) const override;
  Result<void> bind(const std::string& name, const std::string& blob,
                    const std::optional<std::string>& before,
                    const std::vector<std::string>& needed) const override;
  Result<void> unbind(const std::string& name) const override;
  Result<std::string> find(const std::string& name) const override;
  Result<std::vector<std::pair<std::string, std::string>>> list(const std::string& directory) const override;
  Result<std::uint64_t> collect(const std::vector<std::string>& at_once) const override;

 private:
  explicit Bucket(std::shared_ptr<Client> client) : client_(std::move(client)) {}
  bool ignores_conditions() const;  // The first call asks the store.
  Result<std::vector<Object>> objects(const std::string& directory) const;
  Result<std::string> text_of(const std::string& key, std::string* etag = nullptr) const;
  Result<void> expect(const std::vector<std::string>& blobs) const;

  std::shared_ptr<Client> client_;
  mutable std::once_flag probed_;
  mutable bool ignores_conditions_ = false;
};

}  // namespace troupe::s3
