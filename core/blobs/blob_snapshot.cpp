#include "core/blobs/blob_snapshot.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "core/blobs/blob_writer.h"
#include "core/blobs/hash.h"
#include "core/os/files.h"

namespace troupe {
namespace {

// The name that keeps the blobs of a snapshot. The next snapshot replaces one that a crash has left.
constexpr const char* kSnapshotPin = "/names/.snapshot";

Result<std::vector<std::filesystem::path>> list_stored_files(const std::string& directory) {
  std::vector<std::filesystem::path> files;
  std::error_code error;
  if (!std::filesystem::exists(directory, error) && !error) return files;
  for (std::filesystem::recursive_directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error)) {
    if (std::error_code unknown; !at->is_directory(unknown)) files.push_back(at->path());
  }
  if (error) return system_error(error.value(), "cannot list " + directory);
  return files;
}

Result<void> lock_blob_directories(const std::string& root, std::map<std::string, UniqueFd>& locks) {
  std::vector<std::string> directories = {root};
  std::error_code error;
  for (std::filesystem::directory_iterator at(root + "/users", error), end; !error && at != end;
       at.increment(error))
    directories.push_back(at->path());
  if (error && error.value() != ENOENT) return system_error(error.value(), "cannot list " + root + "/users");
  for (const std::string& directory : directories) {
    if (locks.contains(directory) || ::access((directory + "/format").c_str(), F_OK) != 0) continue;
    locks[directory] = lock_blob_directory(directory);
  }
  return {};
}

}  // namespace

UniqueFd lock_blob_directory(const std::string& directory) {
  UniqueFd file(::open((directory + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  while (file && ::flock(file.get(), LOCK_EX) != 0 && errno == EINTR) {
  }
  return file;
}

BlobSnapshot::~BlobSnapshot() {
  for (const std::string& pin : pins_) ::unlink(pin.c_str());
}

Result<void> BlobSnapshot::take(const std::string& root, const std::function<Result<void>()>& meanwhile) {
  std::map<std::string, UniqueFd> locks;
  if (auto locked = lock_blob_directories(root, locks); !locked) return locked;
  if (auto done = meanwhile(); !done) return done;
  // A user's first upload creates a directory.
  if (auto locked = lock_blob_directories(root, locks); !locked) return locked;
  for (const auto& [directory, lock] : locks) {
    if (auto added = add_directory(root, directory); !added) return added;
  }
  return {};
}

Result<void> BlobSnapshot::add_directory(const std::string& root, const std::string& directory) {
  std::string pin = directory + kSnapshotPin;
  auto names = list_stored_files(directory + "/names");
  if (!names) return names.error();
  names->emplace_back(directory + "/format");
  for (const std::filesystem::path& path : *names) {
    if (path == pin) continue;
    auto content = read_file(path);
    if (!content) return content.error();
    other_files_[path.lexically_relative(root)] = std::move(*content);
  }
  auto files = list_stored_files(directory + "/files");
  if (!files) return files.error();
  std::string hashes;
  for (const std::filesystem::path& path : *files) {
    std::string hash = path.parent_path().filename().string() + path.filename().string();
    if (!is_hash(hash)) continue;
    blobs_.push_back(path.lexically_relative(root));
    hashes += hash + "\n";
  }
  if (write_name(directory, pin, hashes)) pins_.push_back(pin);
  return {};
}

}  // namespace troupe
