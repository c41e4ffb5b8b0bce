#include "core/blobs/blob_writer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "core/blobs/hash.h"
#include "core/blobs/names.h"
#include "core/os/files.h"

namespace troupe {

namespace fs = std::filesystem;

namespace {

// Also creates the parents, and syncs new directories. A failure surfaces at the first write.
void make_directory(const fs::path& directory) {
  constexpr mode_t kAll = 0777;
  bool is_new = ::mkdir(directory.c_str(), kAll) == 0;
  if (!is_new && errno == ENOENT && directory.has_relative_path()) {
    make_directory(directory.parent_path());
    is_new = ::mkdir(directory.c_str(), kAll) == 0;
  }
  if (is_new) (void)sync_path(directory.parent_path());
}

Result<FileReplacement> begin_partial_file(const std::string& directory) {
  return FileReplacement::begin(directory + "/new/" + kPartialBlobPrefix);
}

Result<void> commit_with_directories(FileReplacement& file, const std::string& path) {
  make_directory(fs::path(path).parent_path());
  return file.commit(path);
}

}  // namespace

struct BlobWriter::State {
  State(std::string path, FileReplacement partial) : directory(std::move(path)), file(std::move(partial)) {}

  std::string directory;
  FileReplacement file;
  Hash hash;
};

std::string path_of_blob(const std::string& directory, const std::string& blob) {
  return directory + "/files/" + blob.substr(0, 2) + "/" + blob.substr(std::min<std::size_t>(2, blob.size()));
}

BlobWriter::BlobWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
BlobWriter::BlobWriter(BlobWriter&&) noexcept = default;
BlobWriter& BlobWriter::operator=(BlobWriter&&) noexcept = default;
BlobWriter::~BlobWriter() = default;

Result<BlobWriter> BlobWriter::begin(const std::string& directory) {
  auto file = begin_partial_file(directory);
  if (!file) return file.error();
  return BlobWriter(std::make_unique<State>(directory, std::move(*file)));
}

Result<void> BlobWriter::add(std::string_view bytes) {
  state_->hash.add(bytes);
  return state_->file.append(bytes);
}

Result<std::string> BlobWriter::end() {
  std::string blob = state_->hash.digits();
  std::string destination = path_of_blob(state_->directory, blob);
  if (::utimensat(AT_FDCWD, destination.c_str(), nullptr, 0) == 0) return blob;
  auto moved = commit_with_directories(state_->file, destination);
  return moved ? Result<std::string>(blob) : moved.error();
}

Result<void> write_name(const std::string& directory, const std::string& destination,
                        const std::string& text) {
  auto file = begin_partial_file(directory);
  if (!file) return file.error();
  if (auto added = file->append(text); !added) return added;
  return commit_with_directories(*file, destination);
}

}  // namespace troupe
