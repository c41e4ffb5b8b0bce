// Restores a head's state from an archive.
//
// Thread: one that may block, and that outlives the call, because it may start redis-server. The caller holds
// the lock of the state directory. After an error, no head starts with the state until it has been restored
// again, unless nothing was changed.
#pragma once

#include <optional>
#include <string>

#include "gcs/backup/archive.h"
#include "gcs/store/redis_url.h"

namespace troupe::gcs {

struct RestoreTarget {
  std::string token_file;
  std::string state_directory;
  std::string blob_directory;
  std::optional<RedisAddress> external_store;
  std::string redis_program;  // It is for the embedded store.
  bool overwrites = false;
};

struct RestoreOutcome {
  ArchiveSummary archive;
  std::string replaced_directory;  // It has the previous token and state files, or is empty.
};

// Checks the whole archive first. Fails with already_exists if the target has state and must not be
// overwritten, or if a head uses its store. Blobs are added to the existing ones. `now` is in Unix
// milliseconds.
Result<RestoreOutcome> unpack_backup(const std::string& path, const RestoreTarget& target, std::int64_t now);

}  // namespace troupe::gcs
