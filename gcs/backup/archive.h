// The format of a backup file, version 1.
//
// The line "troupe backup 1" is followed by records. A record has one byte for its kind, the sizes of its
// name and its data as 32-bit little-endian numbers, the name and the data. The first record is the manifest.
// The last one is `end`, whose data is the SHA-256 of all bytes before that record, in hexadecimal.
//
// Thread: one at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/blobs/hash.h"

namespace troupe::gcs {

enum class ArchiveRecordKind : char {
  manifest = 'M',    // The data is JSON.
  token = 'K',       // The data is the cluster token.
  table = 'T',       // It names the hash of the control store to which the following entries belong.
  entry = 'E',       // A key and its value.
  state_file = 'S',  // These two have a path that is relative to the state or blob directory, and no data.
  blob_file = 'B',
  content = 'C',  // The next part of the latest file.
  end = 'Z',
};

struct ArchiveRecord {
  ArchiveRecordKind kind = ArchiveRecordKind::end;
  std::string name, data;
};

struct BackupManifest {
  std::int64_t time = 0;  // Unix milliseconds.
  std::string release;
  std::string cluster_key;             // The cluster's ID.
  std::vector<std::string> omissions;  // Describes what the backup does not contain.
};

class ArchiveWriter {
 public:
  explicit ArchiveWriter(const BackupManifest& manifest);

  void add(ArchiveRecordKind kind, std::string_view name, std::string_view data = {});
  void finish();
  std::size_t pending_bytes() const { return pending_.size(); }
  std::string take_pending();

 private:
  Hash hash_;
  std::string pending_;
};

struct ArchiveSummary {
  BackupManifest manifest;
  std::uint64_t entries = 0, files = 0, bytes = 0;
};

// Reads the file from its beginning, and passes each record between the first and the last to `visit`, if
// that is set. Damage may show only at the end, so check a file before you act on its records. Fails with
// mismatch if the file is damaged, truncated or of a later version. `path` is for messages.
Result<ArchiveSummary> read_archive(int file, const std::string& path,
                                    const std::function<Result<void>(ArchiveRecord&)>& visit = {});

}  // namespace troupe::gcs
