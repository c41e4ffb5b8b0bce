// Serves one user's blob directory: the blobs that the head stores for all nodes, or that a node has fetched.
//
// Owner: the peers that hold the capability. Thread: the control thread. File I/O runs on another thread.
#pragma once

#include <memory>

#include "core/protocol/blobs.capnp.h"

namespace troupe {

class BlobWorker;

class BlobServant : public wire::BlobStore::Server {
 public:
  explicit BlobServant(std::string user = "");  // As in blobs_path_of().
  ~BlobServant() noexcept(false);
  kj::Promise<void> missing(MissingContext context) override;
  kj::Promise<void> add(AddContext context) override;
  kj::Promise<void> read(ReadContext context) override;
  kj::Promise<void> keep(KeepContext context) override;
  kj::Promise<void> drop(DropContext context) override;

 private:
  class UploadServant;
  std::shared_ptr<BlobWorker> store_;
};

}  // namespace troupe
