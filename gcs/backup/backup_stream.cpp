#include "gcs/backup/backup_stream.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "gcs/backup/restore_record.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kPartBytes = 1 << 20;
constexpr const char* kBackupLockFile = "backup.lock";

}  // namespace

BackupStream::BackupStream(BackupSources sources, const BackupManifest& manifest, const std::string& token)
    : sources_(std::move(sources)), archive_(manifest) {
  archive_.add(ArchiveRecordKind::token, "", token);
}

Result<std::string> BackupStream::next() {
  while (!failure_ && !has_ended_ && archive_.pending_bytes() < kPartBytes) {
    if (auto done = step(); !done) failure_ = done.error();
  }
  if (failure_ || has_ended_) {
    blobs_.reset();
    lock_.reset();
  }
  if (failure_) return *failure_;
  return archive_.take_pending();
}

Result<void> BackupStream::step() {
  if (!tables_.empty()) {
    add_entry();
    return {};
  }
  if (!files_.empty()) return open_file_ ? continue_file() : begin_file();
  archive_.finish();
  has_ended_ = true;
  return {};
}

Result<void> BackupStream::take_snapshot(const std::function<Result<void>(StoreCopy&)>& amend) {
  files_.clear();
  std::string lock_path = sources_.state_directory + "/" + kBackupLockFile;
  lock_.reset(::open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock_) return system_error(errno, "cannot open " + lock_path);
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0)
    return Error(ErrorKind::already_exists, "another backup is in progress; try again when it has finished");
  blobs_ = std::make_unique<BlobSnapshot>();
  auto taken = blobs_->take(sources_.blob_directory, [this]() -> Result<void> {
    auto copy = copy_store(sources_.store);
    if (!copy) return copy.error();
    tables_ = std::move(*copy);
    return {};
  });
  if (!taken) return taken;
  if (auto amended = amend(tables_); !amended) return amended;
  if (auto listed = list_state_files(); !listed) return listed;
  // A name is restored after its blobs.
  for (const std::string& name : blobs_->blobs())
    files_.push_back({ArchiveRecordKind::blob_file, name, sources_.blob_directory + "/" + name});
  for (const auto& [name, content] : blobs_->other_files())
    files_.push_back({ArchiveRecordKind::blob_file, name, "", content});
  return {};
}

// The subdirectories have the files of Redis, and those that autoscaled nodes use while they run.
Result<void> BackupStream::list_state_files() {
  std::map<std::string, std::string> paths = sources_.other_files;
  std::error_code error;
  for (std::filesystem::directory_iterator at(sources_.state_directory, error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code gone; at->is_regular_file(gone)) paths.try_emplace(at->path().filename(), at->path());
  }
  if (error) return system_error(error.value(), "cannot list " + sources_.state_directory);
  for (const char* name : {kStateLockFile, kBackupLockFile, kRestoreRecordFile}) paths.erase(name);
  for (const auto& [name, path] : paths) files_.push_back({ArchiveRecordKind::state_file, name, path});
  return {};
}

void BackupStream::add_entry() {
  const auto& [name, entries] = *tables_.begin();
  if (entries_ == 0) archive_.add(ArchiveRecordKind::table, name);
  archive_.add(ArchiveRecordKind::entry, entries[entries_].key, entries[entries_].value);
  if (++entries_ < entries.size()) return;
  tables_.erase(tables_.begin());
  entries_ = 0;
}

Result<void> BackupStream::begin_file() {
  const File& file = files_.front();
  if (file.path.empty()) {
    archive_.add(file.kind, file.name);
    archive_.add(ArchiveRecordKind::content, "", file.content);
    files_.pop_front();
    return {};
  }
  open_file_.reset(::open(file.path.c_str(), O_RDONLY | O_CLOEXEC));
  if (open_file_) {
    archive_.add(file.kind, file.name);
    return {};
  }
  // The list may have caught the temporary file of a replacement, or a log that has been rotated since.
  bool may_be_gone = file.kind == ArchiveRecordKind::state_file && !sources_.other_files.contains(file.name);
  if (errno != ENOENT || !may_be_gone) return system_error(errno, "cannot read " + file.path);
  files_.pop_front();
  return {};
}

Result<void> BackupStream::continue_file() {
  std::string part(kPartBytes, '\0');
  ssize_t count = ::read(open_file_.get(), part.data(), part.size());
  if (count < 0 && errno != EINTR) return system_error(errno, "cannot read " + files_.front().path);
  if (count > 0) archive_.add(ArchiveRecordKind::content, "", {part.data(), static_cast<std::size_t>(count)});
  if (count == 0) {
    open_file_.reset();
    files_.pop_front();
  }
  return {};
}

}  // namespace troupe::gcs
