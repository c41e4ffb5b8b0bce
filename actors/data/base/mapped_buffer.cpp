#include "actors/data/base/mapped_buffer.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "troupe/errors.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMaxInMemory = std::size_t{64} << 20;

// Returns zero-filled memory.
void* map_zeros(std::size_t bytes) {
  int file = -1;
  if (bytes > kMaxInMemory) {
    std::string path = (std::filesystem::temp_directory_path() / "troupe-digests-XXXXXX").string();
    file = ::mkostemp(path.data(), O_CLOEXEC);
    if (file < 0) throw_failure(system_error(errno, "cannot write " + path));
    ::unlink(path.c_str());
    // Reserving the blocks makes a full disk an error here instead of a signal later.
    if (int error = ::posix_fallocate(file, 0, static_cast<off_t>(bytes)); error != 0) {
      ::close(file);
      throw_failure(system_error(error, fmt::format("cannot allocate {} for deduplication in {}",
                                                    text::format_size(static_cast<double>(bytes)), path)));
    }
  }
  void* out = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                     file < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED, file, 0);
  int error = errno;
  if (file >= 0) ::close(file);
  if (out == MAP_FAILED) throw_failure(system_error(error, "cannot allocate memory for deduplication"));
  return out;
}

}  // namespace

MappedBuffer::MappedBuffer(std::size_t bytes) : bytes_(map_zeros(bytes), Unmap{bytes}) {}

void MappedBuffer::Unmap::operator()(void* bytes) const { ::munmap(bytes, size); }

}  // namespace troupe::data
