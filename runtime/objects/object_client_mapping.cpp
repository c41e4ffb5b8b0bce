// The private mappings of ObjectClient.
#include <sys/mman.h>
#include <unistd.h>

#include "runtime/objects/object_client.h"
#include "runtime/objects/object_session.h"

namespace troupe {

std::shared_ptr<std::byte> ObjectClient::map_copy_on_write(const ObjectHandle& pinned, std::uint64_t offset,
                                                           std::uint64_t size) {
  if (pinned.session_->remote) return nullptr;
  std::lock_guard lock(pinned.mutex_);
  const ObjectTable& table = *pinned.session_->table;
  if (table.is_overflow(pinned.offset_)) return nullptr;
  offset += pinned.offset_;
  std::uint64_t skipped = offset % static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  std::uint64_t length = skipped + size;
  void* pages = ::mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE,
                       table.fds().arena.get(), static_cast<off_t>(offset - skipped));
  if (pages == MAP_FAILED) return nullptr;
  return {static_cast<std::byte*>(pages) + skipped, [pages, length](std::byte*) { ::munmap(pages, length); }};
}

}  // namespace troupe
