// Replaces the functions of the C library that open, examine, create and remove files.
#include <cstdio>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

int descriptor_of(int result) { return result; }
int descriptor_of(FILE* result) { return result == nullptr ? -1 : ::fileno(result); }
Links links_of(int flags) { return (flags & AT_SYMLINK_NOFOLLOW) != 0 ? Links::keep_last : Links::follow; }

void log_search(const File& file, bool is_found) {
  if (is_found || errno == ENOENT || errno == ENOTDIR) file.log(is_found ? Event::found : Event::missed);
}

// HDF5 opens a file for updates only to identify it, and then opens it again to truncate it.
void log_truncation(const File& file, int flags) {
  [[gnu::tls_model("initial-exec")]] static thread_local unsigned long long last_update = 0;
  bool is_update = (flags & O_ACCMODE) == O_RDWR;
  if (is_update && (flags & O_TRUNC) != 0 && last_update == hash_of(file.path())) file.log(Event::discarded);
  last_update = is_update && (flags & O_TRUNC) == 0 ? hash_of(file.path()) : 0;
}

// Programs often open a log with "a+" and never read it. The reads of a stream cannot be observed.
void log_opening(const File& file, int flags, const struct stat& status, int descriptor, bool is_stream) {
  bool is_update = (flags & O_ACCMODE) != O_RDONLY;
  if (is_update) file.log(Event::opened_for_update, version_of(status));
  if ((flags & O_ACCMODE) == O_WRONLY ||
      ((flags & O_APPEND) != 0 && !is_stream && wait_for_first_read(descriptor)))
    return;
  file.log(Event::read, version_of(status));
  if (!is_update || status.st_size > 0) check_writer(file);
}

// `open` takes the path to use.
template <class Open>
auto open_file(int directory, const char* path, int flags, Open open) {
  File file(directory, path, (flags & (O_NOFOLLOW | O_EXCL)) != 0 ? Links::keep_last : Links::follow);
  if (!file.is_observed()) return open(file.given());
  Text own;
  struct stat status{};
  int earlier_errno = errno;
  bool writes = (flags & O_ACCMODE) != O_RDONLY && (flags & O_DIRECTORY) == 0;
  bool existed = ::syscall(SYS_newfstatat, directory, file.given(), &status, 0) == 0;
  bool is_new = !existed && (flags & O_CREAT) != 0;
  if (is_new) file.log(Event::created);  // A reader of the log must never find the file first.
  bool uses_own = prepare_open(file, flags, existed ? &status : nullptr, own);
  errno = earlier_errno;
  auto result = open(uses_own ? own.get() : file.given());
  KeepErrno kept;
  int descriptor = descriptor_of(result);
  bool is_stream = __is_same(decltype(result), FILE*);
  if (descriptor < 0) {
    if (!writes) log_search(file, false);
    return result;
  }
  if (!is_new && (!S_ISREG(status.st_mode) || (flags & O_PATH) != 0)) {
    file.log(Event::found);
    return result;
  }
  if ((flags & O_TRUNC) != 0 && uses_own) publish_own_version(file, descriptor);
  if ((flags & O_TRUNC) != 0 && !is_new) file.log(Event::changed);
  if ((flags & O_TRUNC) == 0 && !is_new) {
    log_opening(file, flags, status, descriptor, is_stream);
    if (writes && !uses_own) note_update(file, status);
  }
  // Other trials must be able to join a file that is updated in place, such as the log of a database.
  if (is_new && !uses_own) note_creation(file, (flags & O_EXCL) != 0);
  if ((flags & O_EXCL) != 0 && !is_stream) remember_new_file(file, descriptor);
  log_truncation(file, flags);
  return result;
}

int flags_of(const char* mode) {
  int flags = *mode == 'r' ? 0 : O_CREAT | (*mode == 'w' ? O_TRUNC : O_APPEND);
  if (*mode != 'r' && std::strchr(mode, 'x') != nullptr) flags |= O_EXCL;
  return flags | (std::strchr(mode, '+') != nullptr ? O_RDWR : *mode == 'r' ? O_RDONLY : O_WRONLY);
}

// Python only examines a module whose bytecode is cached, and the loader opens a library without this file.
template <class Examine>
auto examine_file(const File& file, Examine examine) {
  if (!file.is_observed()) return examine(file.given());
  Text own;
  bool uses_own = find_own_version(file, own);
  auto result = examine(uses_own ? own.get() : file.given());
  KeepErrno kept;
  log_search(file, result >= 0);
  if (result >= 0 && !uses_own) note_found(file);
  struct stat status{};
  if (result >= 0 && (ends_with(file.path(), ".py") || ends_with(file.path(), ".so")) &&
      get_status(file.path(), status) && S_ISREG(status.st_mode))
    file.log(Event::read, version_of(status));
  return result;
}

template <class Read>
long read_link(int directory, const char* path, Read read) {
  File file(directory, path, Links::keep_last);
  long result = examine_file(file, read);
  KeepErrno kept;
  if (Text target; result >= 0 && file.is_observed() && target.read_link(file.path())) {
    file.log(Event::read_link, hash_of(target.get()));
    check_writer(file);
  }
  return result;
}

template <class Resolve>
char* resolve_path(const char* path, Resolve resolve) {
  File file(AT_FDCWD, path, Links::report);
  if (file.link_writer() >= 0) file.log(Event::read_foreign, file.link_writer());
  return resolve(file.given());
}

int log_creation(int directory, const char* path, int result) {
  KeepErrno kept;
  if (result < 0) return result;
  File file(directory, path, Links::keep_last);
  file.log(Event::created);
  note_creation(file, true);
  return result;
}

int log_directory(int directory, const char* path, int result) {
  KeepErrno kept;
  bool is_new = (result == 0 || kept.value == EEXIST) && create_own_directory({directory, path});
  return log_creation(directory, path, is_new ? 0 : result);
}

template <class Remove>
int remove_file(int directory, const char* path, Remove remove) {
  File file(directory, path, Links::keep_last);
  if (is_unfinished_elsewhere(file)) return 0;
  note_removal(file);
  int result = remove(file.given());
  KeepErrno kept;
  if (!forget_own_version(file, result == 0 ? 0 : kept.value)) return result;
  file.log(Event::removed);
  return 0;
}

template <class Rename>
int rename_file(int from_at, const char* from_path, int at, const char* path, unsigned flags, Rename rename) {
  File from(from_at, from_path, Links::keep_last);
  File to(at, path, Links::keep_last);
  if (!from.is_observed() && !to.is_observed()) return rename(from.given(), to.given());
  struct stat status{};
  note_removal(from);
  bool existed = get_status(to.path(), status, AT_SYMLINK_NOFOLLOW);
  int result = (from.is_in_trial() || to.is_in_trial()) && prepare_rename(from, to, flags)
                   ? 0
                   : rename(from.given(), to.given());
  KeepErrno kept;
  if (result != 0) return result;
  from.log(Event::removed);
  to.log(existed ? Event::changed : Event::created);
  finish_rename(from, to);
  return result;
}

}  // namespace

void log_source(const File& file) {
  KeepErrno kept;
  if (struct stat status{}; file.is_observed() && get_status(file.path(), status) && S_ISREG(status.st_mode))
    file.log(Event::read, version_of(status));
  check_writer(file);
}

// NOLINTBEGIN(bugprone-reserved-identifier,bugprone-macro-parentheses)
#define TROUPE_WRAP_OPEN(result, name, directory, flags, parameters, arguments)                              \
  TROUPE_WRAP(result, name, parameters) {                                                                    \
    return open_file(directory, path, flags, [&](const char* used) { return TROUPE_NEXT(name) arguments; }); \
  }
#define TROUPE_WRAP_EXAMINE(name, directory, links, parameters, arguments)              \
  TROUPE_WRAP(int, name, parameters) {                                                  \
    return examine_file({directory, path, links},                                       \
                        [&](const char* used) { return TROUPE_NEXT(name) arguments; }); \
  }
#define TROUPE_WRAP_CREATE(name, directory, parameters, arguments) \
  TROUPE_WRAP(int, name, parameters) { return log_creation(directory, path, TROUPE_NEXT(name) arguments); }

// These functions have a second name for large files. Programs for glibc before 2.33 call __xstat() for
// stat().
#define TROUPE_WRAP_WITH_SUFFIX(suffix)                                                                    \
  TROUPE_WRAP_OPEN(int, open##suffix, AT_FDCWD, flags, (const char* path, int flags, mode_t mode),         \
                   (used, flags, mode))                                                                    \
  TROUPE_WRAP_OPEN(int, openat##suffix, at, flags, (int at, const char* path, int flags, mode_t mode),     \
                   (at, used, flags, mode))                                                                \
  TROUPE_WRAP_OPEN(int, __open##suffix##_2, AT_FDCWD, flags, (const char* path, int flags), (used, flags)) \
  TROUPE_WRAP_OPEN(int, __openat##suffix##_2, at, flags, (int at, const char* path, int flags),            \
                   (at, used, flags))                                                                      \
  TROUPE_WRAP_OPEN(int, creat##suffix, AT_FDCWD, flags_of("w"), (const char* path, mode_t mode),           \
                   (used, mode))                                                                           \
  TROUPE_WRAP_OPEN(FILE*, fopen##suffix, AT_FDCWD, flags_of(mode), (const char* path, const char* mode),   \
                   (used, mode))                                                                           \
  TROUPE_WRAP_OPEN(FILE*, freopen##suffix, AT_FDCWD, flags_of(mode),                                       \
                   (const char* path, const char* mode, FILE* stream), (used, mode, stream))               \
  TROUPE_WRAP_EXAMINE(stat##suffix, AT_FDCWD, Links::follow, (const char* path, void* status),             \
                      (used, status))                                                                      \
  TROUPE_WRAP_EXAMINE(lstat##suffix, AT_FDCWD, Links::keep_last, (const char* path, void* status),         \
                      (used, status))                                                                      \
  TROUPE_WRAP_EXAMINE(fstatat##suffix, at, links_of(flags),                                                \
                      (int at, const char* path, void* status, int flags), (at, used, status, flags))      \
  TROUPE_WRAP_EXAMINE(__xstat##suffix, AT_FDCWD, Links::follow, (int abi, const char* path, void* status), \
                      (abi, used, status))                                                                 \
  TROUPE_WRAP_EXAMINE(__lxstat##suffix, AT_FDCWD, Links::keep_last,                                        \
                      (int abi, const char* path, void* status), (abi, used, status))                      \
  TROUPE_WRAP_EXAMINE(__fxstatat##suffix, at, links_of(flags),                                             \
                      (int abi, int at, const char* path, void* status, int flags),                        \
                      (abi, at, used, status, flags))                                                      \
  TROUPE_WRAP_CREATE(mkstemp##suffix, AT_FDCWD, (char* path), (path))                                      \
  TROUPE_WRAP_CREATE(mkostemp##suffix, AT_FDCWD, (char* path, int flags), (path, flags))                   \
  TROUPE_WRAP_CREATE(mkstemps##suffix, AT_FDCWD, (char* path, int length), (path, length))
TROUPE_WRAP_WITH_SUFFIX()
TROUPE_WRAP_WITH_SUFFIX(64)

TROUPE_WRAP(char*, __realpath_chk, (const char* path, char* buffer, std::size_t size)) {
  return resolve_path(path,
                      [&](const char* used) { return TROUPE_NEXT(__realpath_chk)(used, buffer, size); });
}
// NOLINTEND(bugprone-reserved-identifier,bugprone-macro-parentheses)

TROUPE_WRAP_EXAMINE(statx, at, links_of(flags),
                    (int at, const char* path, int flags, unsigned mask, void* status),
                    (at, used, flags, mask, status))
TROUPE_WRAP_EXAMINE(access, AT_FDCWD, Links::follow, (const char* path, int mode), (used, mode))
TROUPE_WRAP_EXAMINE(eaccess, AT_FDCWD, Links::follow, (const char* path, int mode), (used, mode))
TROUPE_WRAP_EXAMINE(faccessat, at, links_of(flags), (int at, const char* path, int mode, int flags),
                    (at, used, mode, flags))
TROUPE_WRAP_EXAMINE(chmod, AT_FDCWD, Links::follow, (const char* path, mode_t mode), (used, mode))
TROUPE_WRAP_EXAMINE(fchmodat, at, links_of(flags), (int at, const char* path, mode_t mode, int flags),
                    (at, used, mode, flags))
TROUPE_WRAP_CREATE(symlink, AT_FDCWD, (const char* target, const char* path), (target, path))
TROUPE_WRAP_CREATE(symlinkat, at, (const char* target, int at, const char* path), (target, at, path))

TROUPE_WRAP(int, mkdir, (const char* path, mode_t mode)) {
  return log_directory(AT_FDCWD, path, TROUPE_NEXT(mkdir)(path, mode));
}
TROUPE_WRAP(int, mkdirat, (int at, const char* path, mode_t mode)) {
  return log_directory(at, path, TROUPE_NEXT(mkdirat)(at, path, mode));
}

TROUPE_WRAP(long, readlinkat, (int at, const char* path, char* buffer, std::size_t size)) {
  return read_link(at, path,
                   [&](const char* used) { return TROUPE_NEXT(readlinkat)(at, used, buffer, size); });
}
TROUPE_WRAP(long, readlink, (const char* path, char* buffer, std::size_t size)) {
  return wrap_readlinkat(AT_FDCWD, path, buffer, size);
}
// dlsym() may find the oldest realpath(), which refuses a null buffer.
TROUPE_WRAP(char*, canonicalize_file_name, (const char* path)) {
  return resolve_path(path, TROUPE_NEXT(canonicalize_file_name));
}
TROUPE_WRAP(char*, realpath, (const char* path, char* buffer)) {
  if (buffer == nullptr) return wrap_canonicalize_file_name(path);
  return resolve_path(path, [&](const char* used) { return TROUPE_NEXT(realpath)(used, buffer); });
}

TROUPE_WRAP(int, linkat, (int from_at, const char* from, int at, const char* path, int flags)) {
  File source(from_at, from, (flags & AT_SYMLINK_FOLLOW) != 0 ? Links::follow : Links::keep_last);
  log_source(source);
  Text own;
  const char* used = find_own_version(source, own) ? own.get() : source.given();
  return log_creation(at, path, TROUPE_NEXT(linkat)(from_at, used, at, path, flags));
}
TROUPE_WRAP(int, link, (const char* from, const char* path)) {
  return wrap_linkat(AT_FDCWD, from, AT_FDCWD, path, 0);
}

TROUPE_WRAP(int, unlink, (const char* path)) { return remove_file(AT_FDCWD, path, TROUPE_NEXT(unlink)); }
TROUPE_WRAP(int, remove, (const char* path)) { return remove_file(AT_FDCWD, path, TROUPE_NEXT(remove)); }
TROUPE_WRAP(int, rmdir, (const char* path)) { return remove_file(AT_FDCWD, path, TROUPE_NEXT(rmdir)); }
TROUPE_WRAP(int, unlinkat, (int at, const char* path, int flags)) {
  return remove_file(at, path, [&](const char* used) { return TROUPE_NEXT(unlinkat)(at, used, flags); });
}

TROUPE_WRAP(int, rename, (const char* from, const char* to)) {
  return rename_file(AT_FDCWD, from, AT_FDCWD, to, 0, TROUPE_NEXT(rename));
}
TROUPE_WRAP(int, renameat, (int from_at, const char* from, int at, const char* to)) {
  return rename_file(from_at, from, at, to, 0, [&](const char* source, const char* target) {
    return TROUPE_NEXT(renameat)(from_at, source, at, target);
  });
}
TROUPE_WRAP(int, renameat2, (int from_at, const char* from, int at, const char* to, unsigned flags)) {
  return rename_file(from_at, from, at, to, flags, [&](const char* source, const char* target) {
    return TROUPE_NEXT(renameat2)(from_at, source, at, target, flags);
  });
}

}  // namespace troupe::observation
