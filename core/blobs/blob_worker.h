// Works on one user's blobs on a thread of its own, so that the control thread never blocks on the disk.
//
// Only the control thread uses the object. The destructor waits for the work that it has accepted.
#pragma once

#include <optional>

#include "core/blobs/blob_directory.h"
#include "core/control/background.h"
#include "core/control/kj_error.h"

namespace troupe {

class BlobWorker {
 public:
  explicit BlobWorker(std::string user) : user_(std::move(user)) {}
  const std::string& user() const { return user_; }

  // An error of `work` rejects the promise.
  template <class R>
  kj::Promise<R> run(std::function<Result<R>(BlobDirectory&)> work) {
    auto done = background_.run<Result<R>>([this, work = std::move(work)]() -> Result<R> {
      if (!blobs_) {
        auto path = blobs_path_of(user_);
        if (!path) return path.error();
        auto opened = BlobDirectory::open(*path);
        if (!opened) return opened.error();
        blobs_ = std::move(*opened);
      }
      return work(*blobs_);
    });
    return done.then([](Result<R> result) -> kj::Promise<R> {
      if (!result) return kj_exception(result.error());
      return std::move(*result);
    });
  }

 private:
  std::string user_;
  std::optional<BlobDirectory> blobs_;  // Only the background thread uses it.
  Background background_;
};

}  // namespace troupe
