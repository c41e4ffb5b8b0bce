#include "core/os/mapping.h"

#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>

namespace troupe {
namespace {

// A process has one that is read-only, that of its node's objects; more than these are not known as such.
// Without a lock, which a fork could leave taken.
struct Range {
  std::atomic<void*> begin{nullptr};
  std::atomic<std::size_t> size{0};
};
constinit std::array<Range, 4> read_only_ranges;

void note_read_only(void* begin, std::size_t size) {
  for (Range& range : read_only_ranges)
    if (void* none = nullptr; range.begin.compare_exchange_strong(none, begin)) return range.size.store(size);
}

}  // namespace

Mapping::~Mapping() {
  if (!data_) return;
  for (Range& range : read_only_ranges) {
    if (range.begin != data_) continue;
    range.size = 0;
    range.begin = nullptr;
  }
  ::munmap(data_, size_);
}

bool Mapping::is_read_only(const void* address) {
  return std::any_of(read_only_ranges.begin(), read_only_ranges.end(), [&](const Range& range) {
    return reinterpret_cast<std::uintptr_t>(address) - reinterpret_cast<std::uintptr_t>(range.begin.load()) <
           range.size;
  });
}

Result<Mapping> Mapping::shared(int fd, std::size_t size, bool writable) {
  int access = PROT_READ | (writable ? PROT_WRITE : 0);
  void* at = ::mmap(nullptr, size, access, MAP_SHARED | MAP_NORESERVE, fd, 0);
  if (at != MAP_FAILED && !writable) note_read_only(at, size);
  if (at != MAP_FAILED) return Mapping(static_cast<std::byte*>(at), size);
  int number = errno;
  Error error = system_error(number, "mapping " + std::to_string(size) + " bytes of shared memory");
  if (rlimit limit{};
      number == ENOMEM && ::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
    // Whichever mapping fails, it is the objects' that has taken the room.
    error.message += fmt::format(
        "; this process is limited to {} MiB of address space, and the node's object memory is mapped twice: "
        "raise `ulimit -v`, or start the node with a smaller --object-memory",
        limit.rlim_cur >> 20);
  }
  return error;
}

}  // namespace troupe
