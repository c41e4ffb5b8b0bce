// Keeps the files that a trial writes from other trials, and notices when it reads one of theirs.
#include <dirent.h>
#include <fnmatch.h>

#include <cstdlib>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

const char* setting(Field field) { return trial_observer().fields[field]; }
Text own_version_of(const char* path) { return Text(setting(kOwnFiles)).add(path); }
// It is a symbolic link whose text is the number of the trial that has last written the file.
Text writer_entry_of(const char* path) { return Text(setting(kWriters)).add("/").add_number(hash_of(path)); }

bool is_regular(const char* path, struct stat& status) {
  return get_status(path, status, AT_SYMLINK_NOFOLLOW) && S_ISREG(status.st_mode);
}

bool is_same_file(const char* first, const char* second) {
  struct stat one {};
  struct stat other {};
  return is_regular(first, one) && is_regular(second, other) && one.st_ino == other.st_ino;
}

void remove_file(const char* path) { ::syscall(SYS_unlinkat, AT_FDCWD, path, 0); }
bool move_file(const char* from, const char* to) {
  return ::syscall(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to) == 0;
}

void create_parents(const char* path) {
  Text parent;
  parent.add(path, last_component(path) - 1 - path);
  if (::syscall(SYS_mkdirat, AT_FDCWD, parent.get(), 0777) == 0 || errno != ENOENT) return;
  for (const char* end = std::strchr(path + 1, '/'); end != nullptr; end = std::strchr(end + 1, '/')) {
    parent.truncate(0);
    ::syscall(SYS_mkdirat, AT_FDCWD, parent.add(path, end - path).get(), 0777);
  }
}

// Atomically replaces the path by a link. The staging name is in the sweep's directory, where no listing of
// the program finds it.
bool replace_by_link(const char* path, const char* target, bool is_symbolic) {
  Text staging(setting(kWriters));
  staging.add("/new-").add(setting(kTrial)).add("-").add_number(::syscall(SYS_gettid));
  long result = is_symbolic ? ::syscall(SYS_symlinkat, target, AT_FDCWD, staging.get())
                            : ::syscall(SYS_linkat, AT_FDCWD, target, AT_FDCWD, staging.get(), 0);
  bool is_replaced = result == 0 && move_file(staging.get(), path);
  remove_file(staging.get());  // A rename between two links of one file leaves both.
  return is_replaced;
}

void set_writer(const char* path, const char* writer) {
  replace_by_link(writer_entry_of(path).get(), writer, true);
}

// Returns -1 unless another trial has written the file.
long other_writer_of(const char* path) {
  char writer[16] = {};
  if (::syscall(SYS_readlinkat, AT_FDCWD, writer_entry_of(path).get(), writer, sizeof writer - 1) <= 0 ||
      std::strcmp(writer, setting(kTrial)) == 0)
    return -1;
  long number = 0;
  for (const char* digit = writer; *digit != 0; ++digit) number = 10 * number + (*digit - '0');
  return number;
}

void adopt(const char* path, const char* source) {
  Text own = own_version_of(path);
  create_parents(own.get());
  struct stat status {};
  if (!is_regular(source, status) || !replace_by_link(own.get(), source, false)) remove_file(own.get());
}

// Another trial may have removed a directory that this one has created. Returns whether it exists now.
bool restore_parent(const char* path) {
  Text parent;
  struct stat status {};
  if (get_status(parent.add(path, last_component(path) - path).get(), status)) return true;
  if (!get_status(own_version_of(parent.get()).get(), status)) return false;
  create_parents(path);
  return true;
}

// Gives the trial an empty file under both names. It fails if they are on different file systems.
bool create_own_version(const char* path, const Text& own) {
  struct stat shared {};
  bool exists = get_status(path, shared, AT_SYMLINK_NOFOLLOW);
  if (exists && (!S_ISREG(shared.st_mode) || ::syscall(SYS_faccessat, AT_FDCWD, path, W_OK) != 0))
    return false;
  create_parents(own.get());
  long file = ::syscall(SYS_openat, AT_FDCWD, own.get(), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
  if (file < 0) return false;
  if (exists) ::syscall(SYS_fchmod, file, shared.st_mode & 07777);
  ::syscall(SYS_close, file);
  if (replace_by_link(path, own.get(), false)) return true;
  remove_file(own.get());
  return false;
}

// Records the trial as the writer of the files below a directory that it has renamed.
void claim_tree(Text& path) {
  long directory =
      ::syscall(SYS_openat, AT_FDCWD, path.get(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (directory < 0) return set_writer(path.get(), setting(kTrial));
  alignas(dirent64) char entries[1024];
  std::size_t length = path.size();
  for (long size = 0; (size = ::syscall(SYS_getdents64, directory, entries, sizeof entries)) > 0;) {
    for (long at = 0; at < size && path.size() > 0;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + at);
      at += entry->d_reclen;
      if (std::strcmp(entry->d_name, ".") == 0 || std::strcmp(entry->d_name, "..") == 0) continue;
      claim_tree(path.add("/").add(entry->d_name));
      if (path.size() > 0) path.truncate(length);
    }
  }
  ::syscall(SYS_close, directory);
}

}  // namespace

// Tools keep their caches and settings in hidden directories.
bool may_be_shared(const char* path) {
  const char* project = setting(kProject);
  std::size_t common = 0;
  while (path[common] != 0 && path[common] == project[common]) ++common;
  const char* hidden = std::strstr(path + (common > 0 ? common - 1 : 0), "/.");
  if (is_inside(path, setting(kSweep)) || (hidden != nullptr && std::strchr(hidden + 1, '/') != nullptr))
    return true;
  const char* relative = project[common] == 0 && path[common] == '/' ? path + common + 1 : path;
  for (int field = kFirstPattern; field < trial_observer().count; ++field) {
    const char* pattern = trial_observer().fields[field];
    if (::fnmatch(pattern, *pattern == '/' ? path : relative, FNM_LEADING_DIR) == 0) return true;
  }
  return false;
}

// Another trial may have removed a directory in which this one has files.
bool find_own_version(const File& file, Text& own) {
  struct stat status {};
  return file.is_in_trial() && get_status(own.add(setting(kOwnFiles)).add(file.path()).get(), status) &&
         (S_ISREG(status.st_mode) || !get_status(file.path(), status));
}

void check_writer(const File& file) {
  long writer = file.is_in_trial() ? other_writer_of(file.path()) : -1;
  struct stat status {};
  if (writer < 0 || !get_status(file.path(), status) || !S_ISREG(status.st_mode)) return;
  Text own = own_version_of(file.path());
  if (!is_regular(own.get(), status) || (writer == 0 && is_same_file(own.get(), file.path())))
    trial_observer().log(Event::read_foreign, file.path(), writer);
}

bool prepare_open(const File& file, int flags, Text& own) {
  if (!file.is_in_trial() || ((flags & O_CREAT) != 0 && !restore_parent(file.path()))) return false;
  struct stat status {};
  if ((flags & O_EXCL) != 0) {
    if (!get_status(file.path(), status)) set_writer(file.path(), setting(kTrial));
    return false;
  }
  bool has_own = find_own_version(file, own);
  if ((flags & O_TRUNC) != 0 && ((flags & O_CREAT) != 0 || is_regular(file.path(), status))) {
    set_writer(file.path(), setting(kTrial));
    return create_own_version(file.path(), own);
  }
  if ((flags & O_ACCMODE) == O_RDWR && other_writer_of(file.path()) >= 0) file.log(Event::opened_for_update);
  if ((flags & O_ACCMODE) != O_WRONLY && (flags & (O_TRUNC | O_DIRECTORY | O_PATH)) == 0) check_writer(file);
  return has_own;
}

void finish_write(const File& file, bool is_new_file) {
  if (!file.is_in_trial()) return;
  set_writer(file.path(), is_new_file || other_writer_of(file.path()) < 0 ? setting(kTrial) : kSeveralTrials);
  if (is_new_file) adopt(file.path(), file.path());
}

void create_own_directory(const File& file) {
  if (file.is_in_trial()) create_parents(own_version_of(file.path()).add("/").get());
}

bool is_unfinished_elsewhere(const File& file) {
  return file.is_in_trial() && std::strncmp(last_component(file.path()), ".tmp", 4) == 0 &&
         other_writer_of(file.path()) >= 0;
}

void forget_own_version(const File& file, int flags) {
  if (!file.is_in_trial()) return;
  ::syscall(SYS_unlinkat, AT_FDCWD, own_version_of(file.path()).get(), flags);
  remove_file(writer_entry_of(file.path()).get());
}

void adopt_renamed(const File& from, const File& to) {
  if (!to.is_in_trial()) return;
  set_writer(to.path(), setting(kTrial));
  Text own = own_version_of(from.path());
  if (struct stat status{}; is_regular(own.get(), status)) adopt(to.path(), own.get());
  forget_own_version(from, 0);
}

bool prepare_rename(const File& from, const File& to, unsigned flags) {
  struct stat status {};
  Text own;
  bool is_free = !get_status(to.path(), status) || (flags == 0 && !S_ISDIR(status.st_mode));
  if (!is_free) return false;
  check_writer(from);
  if (to.is_in_trial()) restore_parent(to.path());
  bool has_own = find_own_version(from, own) && is_regular(own.get(), status);
  if (to.is_in_trial() && (has_own || is_regular(from.path(), status))) {
    set_writer(to.path(), setting(kTrial));
    adopt(to.path(), has_own ? own.get() : from.path());
  }
  if (!has_own || std::strcmp(from.path(), to.path()) == 0 || !replace_by_link(to.path(), own.get(), false))
    return false;
  if (is_same_file(own.get(), from.path())) remove_file(from.path());
  return true;
}

void finish_rename(const File& from, const File& to) {
  struct stat status {};
  if (std::strcmp(from.path(), to.path()) == 0) return;
  if (to.is_in_trial() && get_status(to.path(), status) && S_ISDIR(status.st_mode)) {
    Text path = own_version_of(to.path());
    create_parents(path.get());
    move_file(own_version_of(from.path()).get(), path.get());
    path = Text(to.path());
    claim_tree(path);
  }
  if (from.is_in_trial()) remove_file(own_version_of(from.path()).get());
  if (from.is_in_trial() && other_writer_of(from.path()) < 0) remove_file(writer_entry_of(from.path()).get());
}

}  // namespace troupe::observation
