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

// With those above it; what fails shows when something is put there. A new one is on the disk.
void make_folder(const fs::path& folder) {
  constexpr mode_t kAll = 0777;
  bool is_new = ::mkdir(folder.c_str(), kAll) == 0;
  if (!is_new && errno == ENOENT && folder.has_relative_path()) {
    make_folder(folder.parent_path());
    is_new = ::mkdir(folder.c_str(), kAll) == 0;
  }
  if (is_new) (void)sync_path(folder.parent_path());
}

Result<FileReplacement> begin_partial_file(const std::string& folder) {
  return FileReplacement::begin(folder + "/new/" + kPartialBlobPrefix);
}

Result<void> commit_with_directories(FileReplacement& file, const std::string& path) {
  make_folder(fs::path(path).parent_path());
  return file.commit(path);
}

}  // namespace

struct BlobWriter::State {
  State(std::string path, FileReplacement partial) : folder(std::move(path)), file(std::move(partial)) {}

  std::string folder;
  FileReplacement file;
  Hash hash;
};

std::string path_of_blob(const std::string& folder, const std::string& blob) {
  return folder + "/files/" + blob.substr(0, 2) + "/" + blob.substr(std::min<std::size_t>(2, blob.size()));
}

BlobWriter::BlobWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
BlobWriter::BlobWriter(BlobWriter&&) noexcept = default;
BlobWriter& BlobWriter::operator=(BlobWriter&&) noexcept = default;
BlobWriter::~BlobWriter() = default;

Result<BlobWriter> BlobWriter::begin(const std::string& folder) {
  auto file = begin_partial_file(folder);
  if (!file) return file.error();
  return BlobWriter(std::make_unique<State>(folder, std::move(*file)));
}

Result<void> BlobWriter::add(std::string_view bytes) {
  state_->hash.add(bytes);
  return state_->file.append(bytes);
}

Result<std::string> BlobWriter::end() {
  std::string blob = state_->hash.digits();
  std::string place = path_of_blob(state_->folder, blob);
  if (::utimensat(AT_FDCWD, place.c_str(), nullptr, 0) == 0) return blob;
  auto moved = commit_with_directories(state_->file, place);
  return moved ? Result<std::string>(blob) : moved.error();
}

Result<void> write_name(const std::string& folder, const std::string& place, const std::string& text) {
  auto file = begin_partial_file(folder);
  if (!file) return file.error();
  if (auto added = file->append(text); !added) return added;
  return commit_with_directories(*file, place);
}

}  // namespace troupe
