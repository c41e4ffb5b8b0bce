// Produces the archive of a running head, one part at a time.
//
// Thread: one at a time, which may block. The stream keeps a copy of the control store in memory. After an
// error, it returns only that error.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/blobs/blob_snapshot.h"
#include "core/os/fd.h"
#include "gcs/backup/archive.h"
#include "gcs/backup/store_copy.h"

namespace troupe::gcs {

// Where a head keeps its state.
struct BackupSources {
  RedisAddress store;
  std::string state_directory;
  std::string blob_directory;
  // Files outside the state directory, by the name that they get in it when they are restored.
  std::map<std::string, std::string> other_files;
};

class BackupStream {
 public:
  BackupStream(BackupSources sources, const BackupManifest& manifest, const std::string& token);

  // Copies the store, which `amend` may then change, and pins the blobs. It must succeed before next(), and
  // may be repeated until then. Fails with already_exists while another stream reads the same state.
  Result<void> take_snapshot(const std::function<Result<void>(StoreCopy&)>& amend);
  // Returns an empty string at the end.
  Result<std::string> next();

 private:
  struct File {
    ArchiveRecordKind kind;
    std::string name;
    std::string path;  // If it is empty, the file has `content`.
    std::string content = {};
  };

  Result<void> list_state_files();
  Result<void> step();
  void add_entry();
  Result<void> begin_file();
  Result<void> continue_file();

  BackupSources sources_;
  ArchiveWriter archive_;
  std::optional<Error> failure_;
  bool has_ended_ = false;
  UniqueFd lock_;
  std::unique_ptr<BlobSnapshot> blobs_;
  StoreCopy tables_;         // Those that remain.
  std::size_t entries_ = 0;  // Of the first table, which are in the archive.
  std::deque<File> files_;   // Those that remain.
  UniqueFd open_file_;       // The first of them, once it has begun.
};

}  // namespace troupe::gcs
