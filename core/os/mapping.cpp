#include "core/os/mapping.h"

#include <sys/mman.h>
#include <sys/resource.h>

#include <cerrno>

namespace troupe {

Mapping::~Mapping() {
  if (data_) ::munmap(data_, size_);
}

Result<Mapping> Mapping::shared(int fd, std::size_t size, bool writable) {
  int access = PROT_READ | (writable ? PROT_WRITE : 0);
  void* at = ::mmap(nullptr, size, access, MAP_SHARED | MAP_NORESERVE, fd, 0);
  if (at != MAP_FAILED) return Mapping(static_cast<std::byte*>(at), size);
  int number = errno;
  Error error = system_error(number, "mapping " + std::to_string(size) + " bytes of shared memory");
  if (rlimit limit{};
      number == ENOMEM && ::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
    // Whichever mapping fails, it is the objects' that has taken the room.
    error.message += "; this process may have " + std::to_string(limit.rlim_cur >> 20) +
                     " MiB of addresses, and the node's memory for objects counts twice: raise `ulimit -v`, "
                     "or start the node with less --object-memory";
  }
  return error;
}

}  // namespace troupe
