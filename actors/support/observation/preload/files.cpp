// Replaces the functions of the C library that open, examine, list, create and remove files.
#include <cstdio>

#include "actors/support/observation/preload/preload.h"

// These are null unless the program is a Python interpreter. They belong to Python's stable ABI.
extern "C" {
[[gnu::weak]] int Py_IsInitialized();
[[gnu::weak]] int PyGILState_Ensure();
[[gnu::weak]] void PyGILState_Release(int state);
[[gnu::weak]] void* PyEval_GetGlobals();
[[gnu::weak]] void* PyDict_GetItemString(void* dictionary, const char* key);
[[gnu::weak]] const char* PyUnicode_AsUTF8AndSize(void* text, long* size);
}

namespace troupe::observation {
namespace {

bool has_succeeded(int result) { return result >= 0; }
bool has_succeeded(const void* result) { return result != nullptr; }

void log_search(const File& file, bool is_found) {
  if (is_found || errno == ENOENT || errno == ENOTDIR) file.log(is_found ? Event::found : Event::missed);
}

// Rust's tempfile crate, which safetensors uses, renames a new file through a direct system call before it
// closes it. The name of the descriptor reveals that.
struct NewFile {
  int descriptor_plus_one;
  char path[PATH_MAX];
};
NewFile new_files[8];
constexpr int kNewFileMark = 60;  // The I/O signal tells the descriptor from a later one with its number.

void remember_new_file(const File& /*file*/, const FILE* /*stream*/) {}
void remember_new_file(const File& file, int descriptor) {
  static unsigned count = 0;
  for (NewFile& other : new_files) {
    if (other.descriptor_plus_one == descriptor + 1) other.descriptor_plus_one = 0;
  }
  NewFile& slot =
      new_files[__atomic_fetch_add(&count, 1, __ATOMIC_RELAXED) % (sizeof new_files / sizeof slot)];
  std::memcpy(slot.path, file.path(), std::strlen(file.path()) + 1);
  ::syscall(SYS_fcntl, descriptor, F_SETSIG, kNewFileMark);
  slot.descriptor_plus_one = descriptor + 1;
}

void find_hidden_rename(NewFile& slot, int descriptor) {
  KeepErrno kept;
  slot.descriptor_plus_one = 0;
  char name[PATH_MAX] = {};
  struct stat status {};
  if (::syscall(SYS_fcntl, descriptor, F_GETSIG) != kNewFileMark || get_status(slot.path, status) ||
      ::syscall(SYS_readlinkat, AT_FDCWD, Text("/proc/self/fd/").add_number(descriptor).get(), name,
                sizeof name - 1) <= 0)
    return;
  constexpr const char* kDeleted = " (deleted)";
  if (ends_with(name, kDeleted)) name[std::strlen(name) - std::strlen(kDeleted)] = 0;
  if (std::strcmp(last_component(name), last_component(slot.path)) == 0) return;
  File to(AT_FDCWD, name);
  to.log(Event::created);
  adopt_renamed({AT_FDCWD, slot.path}, to);
}

// HDF5 opens a file for updates only to identify it, and then opens it again to truncate it.
void log_truncation(const File& file, int flags) {
  [[gnu::tls_model("initial-exec")]] static thread_local unsigned long long last_update = 0;
  bool is_update = (flags & O_ACCMODE) == O_RDWR;
  if (is_update && (flags & O_TRUNC) != 0 && last_update == hash_of(file.path())) file.log(Event::discarded);
  last_update = is_update && (flags & O_TRUNC) == 0 ? hash_of(file.path()) : 0;
}

// `open` takes the path to use.
template <class Open>
auto open_file(int directory, const char* path, int flags, Open open) {
  File file(directory, path);
  if (!file.is_observed()) return open(path);
  Text own;
  struct stat status {};
  int earlier_errno = errno;
  bool writes = (flags & O_ACCMODE) != O_RDONLY && (flags & O_DIRECTORY) == 0;
  bool existed = ::syscall(SYS_newfstatat, directory, path, &status, 0) == 0;
  bool is_new = !existed && (flags & O_CREAT) != 0;
  if (is_new) file.log(Event::created);  // A reader of the log must never find the file first.
  bool uses_own = prepare_open(file, flags, own);
  errno = earlier_errno;
  auto result = open(uses_own ? own.get() : path);
  KeepErrno kept;
  if (!has_succeeded(result)) {
    if (!writes) log_search(file, false);
  } else if (!is_new && (!S_ISREG(status.st_mode) || (flags & O_PATH) != 0)) {
    file.log(Event::found);
  } else {
    if (!is_new && (flags & O_ACCMODE) != O_WRONLY && (flags & O_TRUNC) == 0) file.log_read(status);
    if (!is_new && writes) file.log(Event::changed);
    if ((flags & O_EXCL) != 0) remember_new_file(file, result);
    log_truncation(file, flags);
    if ((is_new || writes) && !uses_own) finish_write(file, is_new);
  }
  return result;
}

int flags_of(const char* mode) {
  int flags = *mode == 'r' ? 0 : O_CREAT | (*mode == 'w' ? O_TRUNC : O_APPEND);
  if (*mode != 'r' && std::strchr(mode, 'x') != nullptr) flags |= O_EXCL;
  return flags | (std::strchr(mode, '+') != nullptr ? O_RDWR : *mode == 'r' ? O_RDONLY : O_WRONLY);
}

// Python only examines a module whose bytecode is cached, and the loader opens a library without this file.
template <class Examine>
int examine_file(int directory, const char* path, Examine examine) {
  File file(directory, path);
  if (!file.is_observed()) return examine(path);
  Text own;
  int earlier_errno = errno;
  bool uses_own = find_own_version(file, own);
  errno = earlier_errno;
  int result = examine(uses_own ? own.get() : path);
  KeepErrno kept;
  log_search(file, result == 0);
  struct stat status {};
  if (result == 0 && (ends_with(file.path(), ".py") || ends_with(file.path(), ".so")) &&
      get_status(file.path(), status) && S_ISREG(status.st_mode))
    file.log_read(status);
  return result;
}

// Python lists each directory in which it looks for modules, but the other entries do not matter to it. The
// interpreter has released its lock for the call, so taking it is safe.
bool is_search_for_modules(void* caller) {
  Dl_info calling{};
  Dl_info python{};
  if (Py_IsInitialized == nullptr || ::dladdr(caller, &calling) == 0 ||
      ::dladdr(reinterpret_cast<void*>(&Py_IsInitialized), &python) == 0 ||
      calling.dli_fbase != python.dli_fbase)
    return false;
  if (Py_IsInitialized() == 0) return true;
  int state = PyGILState_Ensure();
  void* globals = PyEval_GetGlobals();
  void* name = globals == nullptr ? nullptr : PyDict_GetItemString(globals, "__name__");
  const char* module = name == nullptr ? nullptr : PyUnicode_AsUTF8AndSize(name, nullptr);
  bool is_search = module != nullptr && (std::strstr(module, "importlib") != nullptr ||
                                         std::strstr(module, "pkg_resources") != nullptr);
  PyGILState_Release(state);
  return is_search;
}

template <class Result>
Result log_listing(int directory, const char* path, void* caller, Result result) {
  KeepErrno kept;
  File file(directory, path);
  if (!file.is_observed() || !step_observer().is_active() || is_search_for_modules(caller)) return result;
  file.log(has_succeeded(result) ? Event::listed : Event::missed);
  return result;
}

int log_creation(int directory, const char* path, int result) {
  KeepErrno kept;
  if (result < 0) return result;
  File file(directory, path);
  file.log(Event::created);
  if (struct stat status{}; get_status(file.path(), status) && S_ISREG(status.st_mode))
    finish_write(file, true);
  return result;
}

int log_directory(int directory, const char* path, int result) {
  KeepErrno kept;
  if (result == 0 || kept.value == EEXIST) create_own_directory({directory, path});
  return log_creation(directory, path, result);
}

void log_source(int directory, const char* path) {
  KeepErrno kept;
  File file(directory, path);
  if (struct stat status{}; file.is_observed() && get_status(file.path(), status) && S_ISREG(status.st_mode))
    file.log_read(status);
  check_writer(file);
}

template <class Remove>
int remove_file(int directory, const char* path, int flags, Remove remove) {
  File file(directory, path);
  if (is_unfinished_elsewhere(file)) return 0;
  int result = remove();
  KeepErrno kept;
  Text own;
  if (result != 0 && (kept.value != ENOENT || !find_own_version(file, own))) return result;
  file.log(Event::changed);
  forget_own_version(file, flags);
  return 0;
}

template <class Rename>
int rename_file(const File& from, const File& to, unsigned flags, Rename rename) {
  if (!from.is_observed() && !to.is_observed()) return rename();
  struct stat status {};
  bool existed = get_status(to.path(), status, AT_SYMLINK_NOFOLLOW);
  int result = (from.is_in_trial() || to.is_in_trial()) && prepare_rename(from, to, flags) ? 0 : rename();
  KeepErrno kept;
  if (result != 0) return result;
  from.log(Event::changed);
  to.log(existed ? Event::changed : Event::created);
  finish_rename(from, to);
  return result;
}

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier,bugprone-macro-parentheses)
#define TROUPE_WRAP_OPEN(result, name, directory, flags, parameters, arguments)                              \
  TROUPE_WRAP(result, name, parameters) {                                                                    \
    return open_file(directory, path, flags, [&](const char* used) { return TROUPE_NEXT(name) arguments; }); \
  }
#define TROUPE_WRAP_EXAMINE(name, directory, parameters, arguments)                                      \
  TROUPE_WRAP(int, name, parameters) {                                                                   \
    return examine_file(directory, path, [&](const char* used) { return TROUPE_NEXT(name) arguments; }); \
  }
#define TROUPE_WRAP_CREATE(name, directory, parameters, arguments) \
  TROUPE_WRAP(int, name, parameters) { return log_creation(directory, path, TROUPE_NEXT(name) arguments); }

// These functions have a second name for large files. Programs for glibc before 2.33 call __xstat() for
// stat().
#define TROUPE_WRAP_WITH_SUFFIX(suffix)                                                                     \
  TROUPE_WRAP_OPEN(int, open##suffix, AT_FDCWD, flags, (const char* path, int flags, mode_t mode),          \
                   (used, flags, mode))                                                                     \
  TROUPE_WRAP_OPEN(int, openat##suffix, at, flags, (int at, const char* path, int flags, mode_t mode),      \
                   (at, used, flags, mode))                                                                 \
  TROUPE_WRAP_OPEN(int, __open##suffix##_2, AT_FDCWD, flags, (const char* path, int flags), (used, flags))  \
  TROUPE_WRAP_OPEN(int, __openat##suffix##_2, at, flags, (int at, const char* path, int flags),             \
                   (at, used, flags))                                                                       \
  TROUPE_WRAP_OPEN(int, creat##suffix, AT_FDCWD, flags_of("w"), (const char* path, mode_t mode),            \
                   (used, mode))                                                                            \
  TROUPE_WRAP_OPEN(FILE*, fopen##suffix, AT_FDCWD, flags_of(mode), (const char* path, const char* mode),    \
                   (used, mode))                                                                            \
  TROUPE_WRAP_OPEN(FILE*, freopen##suffix, AT_FDCWD, flags_of(mode),                                        \
                   (const char* path, const char* mode, FILE* stream), (used, mode, stream))                \
  TROUPE_WRAP_EXAMINE(stat##suffix, AT_FDCWD, (const char* path, void* status), (used, status))             \
  TROUPE_WRAP_EXAMINE(lstat##suffix, AT_FDCWD, (const char* path, void* status), (used, status))            \
  TROUPE_WRAP_EXAMINE(fstatat##suffix, at, (int at, const char* path, void* status, int flags),             \
                      (at, used, status, flags))                                                            \
  TROUPE_WRAP_EXAMINE(__xstat##suffix, AT_FDCWD, (int abi, const char* path, void* status),                 \
                      (abi, used, status))                                                                  \
  TROUPE_WRAP_EXAMINE(__lxstat##suffix, AT_FDCWD, (int abi, const char* path, void* status),                \
                      (abi, used, status))                                                                  \
  TROUPE_WRAP_EXAMINE(__fxstatat##suffix, at, (int abi, int at, const char* path, void* status, int flags), \
                      (abi, at, used, status, flags))                                                       \
  TROUPE_WRAP_CREATE(mkstemp##suffix, AT_FDCWD, (char* path), (path))                                       \
  TROUPE_WRAP_CREATE(mkostemp##suffix, AT_FDCWD, (char* path, int flags), (path, flags))                    \
  TROUPE_WRAP_CREATE(mkstemps##suffix, AT_FDCWD, (char* path, int length), (path, length))                  \
  TROUPE_WRAP(int, scandir##suffix, (const char* path, void* names, void* filter, void* order)) {           \
    return log_listing(AT_FDCWD, path, nullptr, TROUPE_NEXT(scandir##suffix)(path, names, filter, order));  \
  }                                                                                                         \
  TROUPE_WRAP(int, glob##suffix, (const char* pattern, int flags, void* on_error, void* matches)) {         \
    if (const char* wildcard = std::strpbrk(pattern, "*?[")) {                                              \
      Text start;                                                                                           \
      start.truncate(last_component(start.add(pattern, wildcard - pattern).get()) - start.get());           \
      log_listing(AT_FDCWD, start.add(".").get(), nullptr, 0);                                              \
    }                                                                                                       \
    return TROUPE_NEXT(glob##suffix)(pattern, flags, on_error, matches);                                    \
  }
TROUPE_WRAP_WITH_SUFFIX()
TROUPE_WRAP_WITH_SUFFIX(64)
// NOLINTEND(bugprone-reserved-identifier,bugprone-macro-parentheses)

TROUPE_WRAP_EXAMINE(statx, at, (int at, const char* path, int flags, unsigned mask, void* status),
                    (at, used, flags, mask, status))
TROUPE_WRAP_EXAMINE(access, AT_FDCWD, (const char* path, int mode), (used, mode))
TROUPE_WRAP_EXAMINE(eaccess, AT_FDCWD, (const char* path, int mode), (used, mode))
TROUPE_WRAP_EXAMINE(faccessat, at, (int at, const char* path, int mode, int flags), (at, used, mode, flags))
TROUPE_WRAP_CREATE(symlink, AT_FDCWD, (const char* target, const char* path), (target, path))
TROUPE_WRAP_CREATE(symlinkat, at, (const char* target, int at, const char* path), (target, at, path))

TROUPE_WRAP(int, mkdir, (const char* path, mode_t mode)) {
  return log_directory(AT_FDCWD, path, TROUPE_NEXT(mkdir)(path, mode));
}
TROUPE_WRAP(int, mkdirat, (int at, const char* path, mode_t mode)) {
  return log_directory(at, path, TROUPE_NEXT(mkdirat)(at, path, mode));
}

TROUPE_WRAP(int, close, (int descriptor)) {
  for (NewFile& slot : new_files) {
    if (descriptor >= 0 && slot.descriptor_plus_one - 1 == descriptor) find_hidden_rename(slot, descriptor);
  }
  return TROUPE_NEXT(close)(descriptor);
}

TROUPE_WRAP(int, linkat, (int from_at, const char* from, int at, const char* path, int flags)) {
  log_source(from_at, from);
  Text own;
  const char* used = find_own_version(File(from_at, from), own) ? own.get() : from;
  return log_creation(at, path, TROUPE_NEXT(linkat)(from_at, used, at, path, flags));
}
TROUPE_WRAP(int, link, (const char* from, const char* path)) {
  return wrap_linkat(AT_FDCWD, from, AT_FDCWD, path, 0);
}

TROUPE_WRAP(void*, opendir, (const char* path)) {
  Text own;
  int earlier_errno = errno;
  const char* used = find_own_version(File(AT_FDCWD, path), own) ? own.get() : path;
  errno = earlier_errno;
  return log_listing(AT_FDCWD, path, __builtin_return_address(0), TROUPE_NEXT(opendir)(used));
}
TROUPE_WRAP(void*, fdopendir, (int directory)) {
  return log_listing(directory, ".", nullptr, TROUPE_NEXT(fdopendir)(directory));
}

TROUPE_WRAP(int, unlink, (const char* path)) {
  return remove_file(AT_FDCWD, path, 0, [&] { return TROUPE_NEXT(unlink)(path); });
}
TROUPE_WRAP(int, remove, (const char* path)) {
  return remove_file(AT_FDCWD, path, 0, [&] { return TROUPE_NEXT(remove)(path); });
}
TROUPE_WRAP(int, rmdir, (const char* path)) {
  return remove_file(AT_FDCWD, path, AT_REMOVEDIR, [&] { return TROUPE_NEXT(rmdir)(path); });
}
TROUPE_WRAP(int, unlinkat, (int at, const char* path, int flags)) {
  return remove_file(at, path, flags, [&] { return TROUPE_NEXT(unlinkat)(at, path, flags); });
}

TROUPE_WRAP(int, rename, (const char* from, const char* to)) {
  return rename_file({AT_FDCWD, from}, {AT_FDCWD, to}, 0, [&] { return TROUPE_NEXT(rename)(from, to); });
}
TROUPE_WRAP(int, renameat, (int from_at, const char* from, int at, const char* to)) {
  return rename_file({from_at, from}, {at, to}, 0,
                     [&] { return TROUPE_NEXT(renameat)(from_at, from, at, to); });
}
TROUPE_WRAP(int, renameat2, (int from_at, const char* from, int at, const char* to, unsigned flags)) {
  return rename_file({from_at, from}, {at, to}, flags,
                     [&] { return TROUPE_NEXT(renameat2)(from_at, from, at, to, flags); });
}

}  // namespace troupe::observation
