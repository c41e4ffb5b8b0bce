// Keeps the files that a trial writes from other trials, and notices when it reads one of theirs.
#include <dirent.h>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

const char* setting(Field field) { return trial_observer().fields[field]; }
unsigned long long own_number() { return Writers(setting(kTrial)).writer; }

// The link that Writers describes. Other facts about the path have the same name and a suffix.
struct Entry : Text {
  explicit Entry(unsigned long long hash) : Text(setting(kWriters)) { add("/").add_number(hash); }
  explicit Entry(const char* path) : Entry(hash_of(path)) {}
  Entry(unsigned long long hash, Mark mark) : Entry(hash) {
    add(".").add(setting(kTrial)).add(".").add_number(static_cast<unsigned>(mark));
  }
};
constexpr const char* kLockSuffix = ".lock";  // It is a hard link to the file that all trials lock.
constexpr const char* kRemovedSuffix = ".removed";

bool exists(const char* path) { return ::syscall(SYS_faccessat, AT_FDCWD, path, F_OK) == 0; }
bool is_writable(const char* path) { return ::syscall(SYS_faccessat, AT_FDCWD, path, W_OK) == 0; }

// Regular files and symbolic links can have versions.
bool is_file(const char* path) {
  struct stat status{};
  return get_status(path, status, AT_SYMLINK_NOFOLLOW) &&
         (S_ISREG(status.st_mode) || S_ISLNK(status.st_mode));
}

bool link_file(const char* from, const char* to) {
  return ::syscall(SYS_linkat, AT_FDCWD, from, AT_FDCWD, to, 0) == 0;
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
    ::syscall(SYS_mkdirat, AT_FDCWD, parent.truncate(0).add(path, end - path).get(), 0777);
  }
}

// Atomically replaces the path by a link. No listing of the program finds the staging name.
bool replace_by_link(const char* path, const char* target, bool is_symbolic, Field place = kOwnFiles) {
  if (!is_symbolic && link_file(target, path)) return true;
  Text staging(setting(place));
  staging.add("/new-").add(setting(kTrial)).add("-").add_number(::syscall(SYS_gettid));
  bool is_staged = is_symbolic ? ::syscall(SYS_symlinkat, target, AT_FDCWD, staging.get()) == 0
                               : link_file(target, staging.get());
  bool is_replaced = is_staged && move_file(staging.get(), path);
  remove_file(staging.get());  // A rename between two links of one file leaves both.
  return is_replaced;
}

// The entries of a trial are hard links to one symbolic link, because creating an inode is slow.
void claim(const char* path) {
  Text model(setting(kWriters));
  model.add("/trial-").add(setting(kTrial));
  Entry entry(path);
  if (replace_by_link(entry.get(), model.get(), false, kWriters)) return;
  replace_by_link(model.get(), setting(kTrial), true, kWriters);
  replace_by_link(entry.get(), setting(kTrial), true, kWriters);
}

Writers writers_of(unsigned long long hash) {
  Text text;
  text.read_link(Entry(hash).get());
  return Writers(text.get());
}

void adopt(const char* path, const char* source) {
  OwnPath own(path);
  create_parents(own.get());
  if (!is_file(source) || !replace_by_link(own.get(), source, false)) remove_file(own.get());
}

// Another trial may have removed a directory that this one has created. Returns whether it is writable now.
bool restore_parent(const char* path) {
  Text parent;
  if (is_writable(parent.add(path, last_component(path) - path).get())) return true;
  if (errno != ENOENT || !exists(OwnPath(parent.get()).get())) return false;
  create_parents(path);
  return true;
}

bool prepare_truncation(const char* path, const struct stat* shared, Text& own) {
  if (shared != nullptr && (!S_ISREG(shared->st_mode) || !is_writable(path))) return false;
  claim(path);
  if (shared != nullptr && exists(Entry(path).add(kLockSuffix).get())) return false;
  create_parents(own.add(setting(kOwnFiles)).add(path).get());
  if (shared == nullptr) return true;
  ::syscall(SYS_mknodat, AT_FDCWD, own.get(), S_IFREG | S_IRUSR | S_IWUSR, 0);
  return ::syscall(SYS_fchmodat, AT_FDCWD, own.get(), shared->st_mode & 07777) == 0;
}

// Gives the descriptor another file, with the same flags.
bool reopen(int descriptor, const char* path, int more_flags) {
  struct stat status{};
  ::syscall(SYS_fstat, descriptor, &status);
  long other =
      ::syscall(SYS_openat, AT_FDCWD, path,
                ::syscall(SYS_fcntl, descriptor, F_GETFL) | more_flags | O_CLOEXEC, status.st_mode & 07777);
  if (other < 0) return false;
  ::syscall(SYS_dup3, other, descriptor, ::syscall(SYS_fcntl, descriptor, F_GETFD) != 0 ? O_CLOEXEC : 0);
  ::syscall(SYS_close, other);
  return true;
}

// Records the trial as the writer of the files below a directory that it has renamed.
void claim_tree(Text& path) {
  long directory =
      ::syscall(SYS_openat, AT_FDCWD, path.get(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  claim(path.get());
  if (directory < 0) return;
  alignas(dirent64) char entries[sizeof(dirent64)];
  std::size_t length = path.size();
  for (long size = 0; (size = ::syscall(SYS_getdents64, directory, entries, sizeof entries)) > 0;) {
    for (long at = 0; at < size && path.size() > 0;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + at);
      at += entry->d_reclen;
      if (is_dot_entry(entry->d_name)) continue;
      claim_tree(path.add("/").add(entry->d_name));
      if (path.size() > 0) path.truncate(length);
    }
  }
  ::syscall(SYS_close, directory);
}

}  // namespace

bool is_same_file(const char* first, const char* second, int flags) {
  struct stat status{};
  if (!get_status(first, status, flags)) return false;
  ino_t inode = status.st_ino;
  return get_status(second, status, flags) && status.st_ino == inode;
}

long other_writer_of(const char* path) {
  Writers writers = writers_of(hash_of(path));
  struct stat status{};
  if (writers.updater != Writers::kNone) get_status(path, status);
  unsigned long long writer = writers.of_version(version_of(status));
  return writer == own_number() ? -1 : static_cast<long>(writer);
}

bool is_of_other_trial(unsigned long long hash) {
  Writers writers = writers_of(hash);
  return writers.updater == Writers::kNone && writers.writer != Writers::kNone &&
         writers.writer != own_number();
}

void set_mark(unsigned long long hash, Mark mark) {
  ::syscall(SYS_mknodat, AT_FDCWD, Entry(hash, mark).get(), S_IFREG | S_IRUSR, 0);
}
bool has_mark(unsigned long long hash, Mark mark) { return exists(Entry(hash, mark).get()); }

// A trial that finds a cache by one of its files must get a complete listing of it.
void note_found(const File& file) {
  if (!file.is_in_trial() || !is_of_other_trial(hash_of(file.path())) || exists(OwnPath(file.path()).get()))
    return;
  set_mark(hash_of(Text().add(file.path(), last_component(file.path()) - 1 - file.path()).get()),
           Mark::has_found_other_entry);
}

void note_removal(const File& file) {
  struct stat status{};
  if (file.is_in_trial() && get_status(file.path(), status, AT_SYMLINK_NOFOLLOW) && S_ISDIR(status.st_mode))
    ::syscall(SYS_mknodat, AT_FDCWD, Entry(file.path()).add(kRemovedSuffix).get(), S_IFREG | S_IRUSR, 0);
}

bool is_removed_by_trial(unsigned long long hash) { return exists(Entry(hash).add(kRemovedSuffix).get()); }

bool find_own_version(const File& file, Text& own) {
  KeepErrno kept;
  struct stat status{};
  if (!file.is_in_trial() ||
      !get_status(own.add(setting(kOwnFiles)).add(file.path()).get(), status, AT_SYMLINK_NOFOLLOW))
    return false;
  if (!S_ISDIR(status.st_mode)) return true;
  for (Text path(file.path()); path.size() > 0 && !exists(path.get());
       path.truncate(last_component(path.get()) - 1 - path.get())) {
    if (is_removed_by_trial(hash_of(path.get()))) return true;
  }
  return false;
}

void check_writer(const File& file) {
  if (file.link_writer() >= 0) file.log(Event::read_foreign, file.link_writer());
  long writer = file.is_in_trial() ? other_writer_of(file.path()) : -1;
  if (writer < 0 || !is_file(file.path())) return;
  OwnPath own(file.path());
  if (!is_file(own.get()) || (writer == Writers::kSeveral && is_same_file(own.get(), file.path())))
    file.log(Event::read_foreign, writer);
}

void check_loaded(const File& file) {
  KeepErrno kept;
  long writer = file.is_in_trial() ? other_writer_of(file.path()) : -1;
  if (writer >= 0 && !is_same_file(OwnPath(file.path()).get(), file.path()))
    file.log(Event::read_foreign, writer);
}

bool prepare_open(const File& file, int flags, const struct stat* shared, Text& own) {
  bool creates = (flags & O_CREAT) != 0 && shared == nullptr;
  if (!file.is_in_trial() || (creates && !restore_parent(file.path()))) return false;
  if ((flags & O_EXCL) != 0) {
    if (creates) claim(file.path());
    return false;
  }
  if ((flags & O_TRUNC) != 0 && (creates || shared != nullptr))
    return prepare_truncation(file.path(), shared, own);
  return find_own_version(file, own);
}

void publish_own_version(const File& file, int descriptor) {
  OwnPath own(file.path());
  if (!replace_by_link(file.path(), own.get(), false) && reopen(descriptor, file.path(), O_CREAT | O_TRUNC))
    remove_file(own.get());
}

void share_lock_file(int descriptor) {
  Text name;
  if (!name.read_name(descriptor)) return;
  if (!is_inside(name.get(), setting(kOwnFiles))) {
    if (OwnPath own(name.get()); is_same_file(own.get(), name.get())) remove_file(own.get());
    return;
  }
  const char* path = name.get() + std::strlen(setting(kOwnFiles));
  Entry first(path);
  if (!link_file(name.get(), first.add(kLockSuffix).get()) && errno == EXDEV)
    ::syscall(SYS_mknodat, AT_FDCWD, first.get(), S_IFREG | 0666, 0);
  replace_by_link(path, first.get(), false);
  if (!is_same_file(path, name.get())) reopen(descriptor, path, 0);
  remove_file(name.get());
}

void note_update(const File& file, const struct stat& status) {
  if (!file.is_in_trial()) return;
  Writers known = writers_of(hash_of(file.path()));
  unsigned long long version = version_of(status);
  unsigned long long updater =
      Writers::both(known.version == version ? known.updater : Writers::kNone, own_number());
  if (known.updater == updater || (known.updater == Writers::kNone && known.writer == updater)) return;
  Text text;
  text.add_number(known.of_version(version)).add(" ").add_number(updater).add(" ").add_number(version);
  replace_by_link(Entry(file.path()).get(), text.get(), true, kWriters);
}

void note_creation(const File& file, bool gets_own_version) {
  if (!file.is_in_trial()) return;
  claim(file.path());
  if (gets_own_version) adopt(file.path(), file.path());
}

bool create_own_directory(const File& file) {
  if (!file.is_in_trial()) return false;
  create_parents(OwnPath(file.path()).add("/").get());
  return ::syscall(SYS_unlinkat, AT_FDCWD, Entry(hash_of(file.path()), Mark::is_removed).get(), 0) == 0;
}

bool is_unfinished_elsewhere(const File& file) {
  return file.is_in_trial() && std::strncmp(last_component(file.path()), ".tmp", 4) == 0 &&
         other_writer_of(file.path()) >= 0;
}

bool forget_own_version(const File& file, int error) {
  if (!file.is_in_trial()) return error == 0;
  bool seems_empty = error == ENOTEMPTY && has_mark(hash_of(file.path()), Mark::has_hidden_entries);
  if (error != 0 && error != ENOENT && !seems_empty) return false;
  OwnPath own(file.path());
  bool had_own = ::syscall(SYS_unlinkat, AT_FDCWD, own.get(), 0) == 0 ||
                 ::syscall(SYS_unlinkat, AT_FDCWD, own.get(), AT_REMOVEDIR) == 0;
  if (seems_empty && had_own) set_mark(hash_of(file.path()), Mark::is_removed);
  if (error != 0) return had_own;
  Entry entry(file.path());
  remove_file(entry.get());
  remove_file(entry.add(kLockSuffix).get());
  return true;
}

void adopt_renamed(const File& from, const File& to) {
  if (!to.is_in_trial()) return;
  claim(to.path());
  if (OwnPath own(from.path()); is_file(own.get())) adopt(to.path(), own.get());
  forget_own_version(from, 0);
}

bool prepare_rename(const File& from, const File& to, unsigned flags) {
  struct stat status{};
  Text own;
  bool is_free =
      !get_status(to.path(), status, AT_SYMLINK_NOFOLLOW) || (flags == 0 && !S_ISDIR(status.st_mode));
  if (!is_free) return false;
  check_writer(from);
  if (to.is_in_trial()) restore_parent(to.path());
  bool has_own = find_own_version(from, own) && is_file(own.get());
  if (to.is_in_trial() && (has_own || is_file(from.path()))) {
    claim(to.path());
    adopt(to.path(), has_own ? own.get() : from.path());
  }
  if (!has_own || std::strcmp(from.path(), to.path()) == 0 || !replace_by_link(to.path(), own.get(), false))
    return false;
  if (is_same_file(own.get(), from.path())) remove_file(from.path());
  return true;
}

void finish_rename(const File& from, const File& to) {
  struct stat status{};
  if (std::strcmp(from.path(), to.path()) == 0) return;
  if (to.is_in_trial() && get_status(to.path(), status, AT_SYMLINK_NOFOLLOW) && S_ISDIR(status.st_mode)) {
    OwnPath path(to.path());
    create_parents(path.get());
    move_file(OwnPath(from.path()).get(), path.get());
    claim_tree(path.truncate(0).add(to.path()));
  }
  if (from.is_in_trial()) remove_file(OwnPath(from.path()).get());
  if (from.is_in_trial() && other_writer_of(from.path()) < 0) remove_file(Entry(from.path()).get());
}

}  // namespace troupe::observation
