#include "runtime/objects/object_region.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace troupe {
namespace {

template <class Bytes, class Call>
Result<void> transfer_at(int file, std::uint64_t offset, Bytes rest, Call call) {
  while (!rest.empty()) {
    ssize_t count = call(file, rest.data(), rest.size(), static_cast<off_t>(offset));
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return system_error(count == 0 ? EIO : errno, "cannot access the file of an object");
    offset += static_cast<std::uint64_t>(count);
    rest = rest.subspan(static_cast<std::size_t>(count));
  }
  return {};
}

}  // namespace

Result<void> ObjectRegion::read(std::uint64_t from, std::span<std::byte> to) const {
  if (bytes == nullptr) return transfer_at(file, offset + from, to, ::pread);
  std::copy_n(bytes + from, to.size(), to.begin());
  return {};
}

Result<void> ObjectRegion::write(std::uint64_t at, std::span<const std::byte> from) const {
  if (bytes == nullptr) return transfer_at(file, offset + at, from, ::pwrite);
  std::copy(from.begin(), from.end(), bytes + at);
  return {};
}

}  // namespace troupe
