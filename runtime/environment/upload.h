// Copies an uploaded directory to this machine, for a task's supervisor and for the workers of a program.
//
// Thread: any that may block on the disk and the network.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "core/base/error.h"

namespace troupe {

struct UploadCopy {
  std::string tree;                      // The blob that lists the directory.
  std::string partial;                   // It has the files until all are there. The caller removes it.
  std::string directory;                 // It appears complete or not at all.
  std::optional<std::string> head = {};  // As in find_cluster().
  std::function<bool()> is_canceled = nullptr;
};

// Downloads only the files that this machine's blob store lacks. It retries for 60 s while the head is
// unreachable.
Result<void> copy_upload(const UploadCopy& copy);

}  // namespace troupe
