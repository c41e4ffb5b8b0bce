// The file in a state directory that says from which backup the state was restored.
//
// Thread: any that may block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/base/error.h"

namespace troupe::gcs {

inline constexpr const char* kRestoreRecordFile = "restored";
inline constexpr const char* kStateLockFile = "lock";  // A head or a restore holds a lock on it.

struct RestoreRecord {
  // The file has these numbers.
  enum class Stage : std::uint8_t {
    incomplete,  // No head may use the state.
    complete,
    adopted,  // A head has started with the state.
  };

  Stage stage = Stage::incomplete;
  std::int64_t backup_time = 0, restore_time = 0;  // Unix milliseconds.
  std::string cluster_key;                         // The cluster's ID, for a store that has none.

  std::string backup_name() const;  // "a backup of 2025-01-31 02:00:00"
  // Returns what the head does not know.
  static std::string warning();
  bool is_recent(std::int64_t now) const;
};

// Returns the directory of the names of a cluster's journal blobs. Each restored state has its own, because
// it may share the blob store with the state that it was copied from. Without a restore, the time is 0.
std::string journal_blob_names(const std::string& cluster, std::int64_t restore_time);

// Returns nothing if the state was not restored. Fails with mismatch if the file has an unknown format.
Result<std::optional<RestoreRecord>> read_restore_record(const std::string& state);
Result<void> write_restore_record(const std::string& state, const RestoreRecord& record);

}  // namespace troupe::gcs
