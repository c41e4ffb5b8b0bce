#include "core/blobs/blob_writer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "core/blobs/hash.h"
#include "core/blobs/names.h"
#include "core/os/fd.h"

namespace troupe {

namespace fs = std::filesystem;

namespace {

void sync_folder(const fs::path& folder) {
  if (UniqueFd file(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)); file) ::fsync(file.get());
}

// With those above it; what fails shows when something is put there. A new one is on the disk.
void make_folder(const fs::path& folder) {
  constexpr mode_t kAll = 0777;
  bool is_new = ::mkdir(folder.c_str(), kAll) == 0;
  if (!is_new && errno == ENOENT && folder.has_relative_path()) {
    make_folder(folder.parent_path());
    is_new = ::mkdir(folder.c_str(), kAll) == 0;
  }
  if (is_new) sync_folder(folder.parent_path());
}

// A file that lies aside until it is whole.
class Aside {
 public:
  Result<void> begin(const std::string& folder) {
    path_ = folder + "/new/" + kPartialBlobPrefix + "XXXXXX";
    file_ = UniqueFd(::mkostemp(path_.data(), O_CLOEXEC));
    if (file_) return {};
    return system_error(errno, "cannot write " + std::exchange(path_, {}));
  }
  ~Aside() {
    if (!path_.empty()) ::unlink(path_.c_str());
  }
  Aside() = default;
  Aside(const Aside&) = delete;
  Aside& operator=(const Aside&) = delete;

  Result<void> add(std::string_view bytes) const {
    while (!bytes.empty()) {
      ssize_t size = ::write(file_.get(), bytes.data(), bytes.size());
      if (size < 0 && errno != EINTR) return system_error(errno, "cannot write " + path_);
      if (size > 0) bytes.remove_prefix(static_cast<std::size_t>(size));
    }
    return {};
  }
  Result<void> move_to(const std::string& place) {
    fs::path above = fs::path(place).parent_path();
    make_folder(above);
    if (::fsync(file_.get()) != 0 || ::rename(path_.c_str(), place.c_str()) != 0)
      return system_error(errno, "cannot write " + place);
    path_.clear();
    sync_folder(above);
    return {};
  }

 private:
  std::string path_;
  UniqueFd file_;
};

}  // namespace

struct BlobWriter::State {
  std::string folder;
  Aside file;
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
  auto state = std::make_unique<State>();
  state->folder = folder;
  if (auto begun = state->file.begin(folder); !begun) return begun.error();
  return BlobWriter(std::move(state));
}

Result<void> BlobWriter::add(std::string_view bytes) {
  state_->hash.add(bytes);
  return state_->file.add(bytes);
}

Result<std::string> BlobWriter::end() {
  std::string blob = state_->hash.digits();
  std::string place = path_of_blob(state_->folder, blob);
  if (::utimensat(AT_FDCWD, place.c_str(), nullptr, 0) == 0) return blob;
  auto moved = state_->file.move_to(place);
  return moved ? Result<std::string>(blob) : moved.error();
}

Result<void> write_name(const std::string& folder, const std::string& place, const std::string& text) {
  Aside file;
  if (auto begun = file.begin(folder); !begun) return begun;
  if (auto added = file.add(text); !added) return added;
  return file.move_to(place);
}

}  // namespace troupe
