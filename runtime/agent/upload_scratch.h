// The directory that gets a program's copy of its uploaded working directory on this node.
//
// Owner: Job, and a staging that is in progress. Thread: the control thread.
#pragma once

#include <optional>
#include <string>

#include "core/os/account.h"

namespace troupe {

class UploadScratch {
 public:
  // Chooses an unused path that begins with `prefix`, and does not create it.
  UploadScratch(const std::string& prefix, std::optional<Account> account);
  ~UploadScratch();  // Removes the directory on another thread, because it may have many files.
  UploadScratch(const UploadScratch&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
  std::optional<Account> account_;
};

}  // namespace troupe
