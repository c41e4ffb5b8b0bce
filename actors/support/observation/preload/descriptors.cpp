// Replaces the functions of the C library that read, lock and close open files.
#include <sys/file.h>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

// Rust's tempfile crate, which safetensors uses, renames a new file through a direct system call before it
// closes it. The name of the descriptor reveals that.
struct NewFile {
  int descriptor_plus_one;
  char path[PATH_MAX];
};
NewFile new_files[8];
constexpr int kNewFileMark = 60;  // The I/O signal tells the descriptor from a later one with its number.

bool is_unread[1024];  // By descriptor. If a later file gets the number, its read is only logged again.

void find_hidden_rename(NewFile& slot, int descriptor) {
  KeepErrno kept;
  slot.descriptor_plus_one = 0;
  Text name;
  struct stat status{};
  if (::syscall(SYS_fcntl, descriptor, F_GETSIG) != kNewFileMark || get_status(slot.path, status) ||
      !name.read_name(descriptor) || std::strcmp(last_component(name.get()), last_component(slot.path)) == 0)
    return;
  File to(AT_FDCWD, name.get());
  to.log(Event::created);
  adopt_renamed({AT_FDCWD, slot.path}, to);
}

[[gnu::noinline]] void log_first_read(int descriptor) {
  KeepErrno kept;
  is_unread[descriptor] = false;
  if (Text name; name.read_name(descriptor)) log_source({AT_FDCWD, name.get()});
}

void before_read(int descriptor) {
  if (static_cast<unsigned>(descriptor) < sizeof is_unread && is_unread[descriptor])
    log_first_read(descriptor);
}

// HDF5 locks every file that it writes, but only to refuse a second writer.
void before_exclusive_lock(int descriptor, void* caller) {
  KeepErrno kept;
  struct stat status{};
  Dl_info calling{};
  if (trial_observer().count >= kFirstPattern && ::syscall(SYS_fstat, descriptor, &status) == 0 &&
      status.st_size == 0 &&
      (::dladdr(caller, &calling) == 0 || std::strstr(calling.dli_fname, "hdf5") == nullptr))
    share_lock_file(descriptor);
}

}  // namespace

void remember_new_file(const File& file, int descriptor) {
  static unsigned count = 0;
  for (NewFile& other : new_files) {
    if (other.descriptor_plus_one == descriptor + 1) other.descriptor_plus_one = 0;
  }
  NewFile& slot =
      new_files[__atomic_fetch_add(&count, 1, __ATOMIC_RELAXED) % (sizeof new_files / sizeof slot)];
  if (std::strlen(file.path()) >= sizeof slot.path) return;
  std::memcpy(slot.path, file.path(), std::strlen(file.path()) + 1);
  ::syscall(SYS_fcntl, descriptor, F_SETSIG, kNewFileMark);
  slot.descriptor_plus_one = descriptor + 1;
}

bool wait_for_first_read(int descriptor) {
  return static_cast<unsigned>(descriptor) < sizeof is_unread && (is_unread[descriptor] = true);
}

TROUPE_WRAP(int, close, (int descriptor)) {
  for (NewFile& slot : new_files) {
    if (descriptor >= 0 && slot.descriptor_plus_one - 1 == descriptor) find_hidden_rename(slot, descriptor);
  }
  return TROUPE_NEXT(close)(descriptor);
}

TROUPE_WRAP(int, flock, (int descriptor, int operation)) {
  if ((operation & LOCK_EX) != 0) before_exclusive_lock(descriptor, __builtin_return_address(0));
  return TROUPE_NEXT(flock)(descriptor, operation);
}

// NOLINTBEGIN(bugprone-reserved-identifier,bugprone-macro-parentheses)
// Each of these functions takes at most four numbers or pointers.
#define TROUPE_WRAP_READ(name)                                                    \
  TROUPE_WRAP(long, name, (int descriptor, void* buffer, long size, long more)) { \
    before_read(descriptor);                                                      \
    return TROUPE_NEXT(name)(descriptor, buffer, size, more);                     \
  }
TROUPE_WRAP_READ(read)
TROUPE_WRAP_READ(readv)
TROUPE_WRAP_READ(pread)
TROUPE_WRAP_READ(pread64)
TROUPE_WRAP_READ(__read_chk)

#define TROUPE_WRAP_LOCKS(suffix)                                                                       \
  TROUPE_WRAP(int, fcntl##suffix, (int descriptor, int command, struct flock* lock)) {                  \
    bool locks =                                                                                        \
        command == F_SETLK || command == F_SETLKW || command == F_OFD_SETLK || command == F_OFD_SETLKW; \
    if (locks && lock != nullptr && lock->l_type == F_WRLCK)                                            \
      before_exclusive_lock(descriptor, __builtin_return_address(0));                                   \
    return TROUPE_NEXT(fcntl##suffix)(descriptor, command, lock);                                       \
  }                                                                                                     \
  TROUPE_WRAP(int, lockf##suffix, (int descriptor, int command, off_t size)) {                          \
    if (command == F_LOCK || command == F_TLOCK)                                                        \
      before_exclusive_lock(descriptor, __builtin_return_address(0));                                   \
    return TROUPE_NEXT(lockf##suffix)(descriptor, command, size);                                       \
  }
TROUPE_WRAP_LOCKS()
TROUPE_WRAP_LOCKS(64)
// NOLINTEND(bugprone-reserved-identifier,bugprone-macro-parentheses)

}  // namespace troupe::observation
