// Puts the files of jobs' programs into the head's blob store, from where nodes fetch them. See
// docs/design/shipping.md.
//
// Each owner has their own, because a build ID can be forged. HeadState owns it, on the control thread. The
// disk is accessed on a background thread.
#pragma once

#include <kj/async.h>

#include <map>
#include <memory>
#include <string>

#include "core/base/ids.h"
#include "core/programs/manifest.h"

namespace troupe::gcs {

class HeadState;

class ProgramFiles {
 public:
  ProgramFiles(HeadState& head, std::string owner);
  ~ProgramFiles() noexcept(false);

  // Resolves to the hash of a file in the job's manifest. Rejects with not_found if neither the head nor a
  // running driver has the file, and with unavailable if a retry may succeed.
  kj::Promise<std::string> blob_of(JobId job, std::size_t index);
  // Stores the job's files for as long as it has actors, because they may outlive the driver.
  void retain(JobId job);
  // Resolves when retain() has finished for the job, or at once if it was not called.
  kj::Promise<void> when_retained(JobId job);

 private:
  class Disk;
  struct Upload;

  Disk& disk();
  kj::Promise<std::string> obtain(JobId job, std::size_t index, ProgramFile file);
  kj::Promise<std::string> pull(const std::shared_ptr<Upload>& upload);
  kj::Promise<void> retain_from(JobId job, std::size_t index);
  kj::Promise<void> release_unused();

  HeadState& head_;
  std::string owner_;
  std::unique_ptr<Disk> disk_;
  std::map<std::string, kj::ForkedPromise<std::string>> pending_;  // The key is the file's build.
  std::map<JobId, kj::ForkedPromise<void>> retained_;
  kj::TaskSet tasks_;
};

}  // namespace troupe::gcs
