#include "runtime/objects/overflow_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

namespace troupe {

Result<std::unique_ptr<OverflowFile>> OverflowFile::create(const std::string& directory, std::uint64_t size) {
  constexpr std::uint64_t kMaxAddressSpace = std::uint64_t{1} << 38;
  std::string path = directory + "/overflow-XXXXXX";
  UniqueFd file(::mkostemp(path.data(), O_CLOEXEC));
  if (!file) return system_error(errno, "cannot create a file in " + directory);
  ::unlink(path.c_str());
  return std::make_unique<OverflowFile>(std::move(file), std::min(size, kMaxAddressSpace));
}

Result<std::byte*> OverflowFile::map(bool is_writable) {
  std::lock_guard lock(mutex_);
  Mapping& mapping = is_writable ? writable_ : readable_;
  if (mapping.data() == nullptr) {
    auto mapped = Mapping::shared(file_.get(), size_, is_writable);
    if (!mapped) return mapped.error();
    mapping = std::move(*mapped);
  }
  return mapping.data();
}

Result<void> OverflowFile::allocate(std::uint64_t offset, std::uint64_t size) {
  if (auto mapped = map(true); !mapped) return mapped.error();
  int failure = ::posix_fallocate(file_.get(), static_cast<off_t>(offset), static_cast<off_t>(size));
  if (failure == 0) return {};
  free(offset, size);
  return system_error(failure, "cannot allocate disk space for an object");
}

void OverflowFile::free(std::uint64_t offset, std::uint64_t size) const {
  ::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset),
              static_cast<off_t>(size));
}

}  // namespace troupe
