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
  UploadScratch(const std::string& prefix, std::optional<Account> account, std::string owner_directory);
  // Keeps the written files and removes the rest, on another thread, because there may be many.
  ~UploadScratch();
  UploadScratch(const UploadScratch&) = delete;

  const std::string& path() const { return path_; }
  // Blocks until no destructor's thread is moving files. Any thread may call it.
  static void wait_for_retirements();

 private:
  std::string path_;
  std::optional<Account> account_;
  std::string owner_directory_;
};

}  // namespace troupe
