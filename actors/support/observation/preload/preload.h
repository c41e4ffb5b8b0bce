// The parts of the library that every process of a workflow step or trial loads through LD_PRELOAD.
//
// It runs inside any program, also in signal handlers and after vfork(). It therefore uses no heap and little
// stack, takes no lock, and reaches the file system only through syscall(). Any thread. Errors are ignored,
// and the wrappers restore errno.
#pragma once

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstring>

#include "actors/support/observation/path_rules.h"

// Defines a replacement for a function of the C library. Its own name avoids the declaration in the headers.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define TROUPE_WRAP(result, name, parameters)                                             \
  extern "C" [[gnu::visibility("default")]] result wrap_##name parameters __asm__(#name); \
  result wrap_##name parameters
#define TROUPE_NEXT(name) troupe::observation::next_function<&wrap_##name>(#name)
// NOLINTEND(bugprone-macro-parentheses)

namespace troupe::observation {

inline long unsupported() {
  errno = ENOSYS;
  return -1;
}

// Returns the function that a wrapper hides. An older C library may lack it.
template <auto Wrapper>
decltype(Wrapper) next_function(const char* name) {
  static void* next = nullptr;
  if (next == nullptr) next = ::dlsym(RTLD_NEXT, name);
  return reinterpret_cast<decltype(Wrapper)>(next != nullptr ? next : reinterpret_cast<void*>(&unsupported));
}

struct KeepErrno {
  KeepErrno() = default;
  KeepErrno(const KeepErrno&) = delete;
  KeepErrno& operator=(const KeepErrno&) = delete;
  ~KeepErrno() { errno = value; }
  int value = errno;
};

// Text that becomes empty if it exceeds the length of two paths. Threads and signal handlers may have small
// stacks, so a long text moves to memory of its own.
class Text {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): clearing the buffer would slow down every call.
  explicit Text(const char* start = "") { truncate(0).add(start); }
  Text(const Text&) = delete;
  Text& operator=(const Text&) = delete;
  ~Text();

  Text& add(const char* text) { return add(text, std::strlen(text)); }
  Text& add(const char* text, std::size_t size);
  Text& add_number(unsigned long long number);
  Text& truncate(std::size_t size);
  // These two replace the text, and return whether they have succeeded.
  bool read_link(const char* path);
  bool read_name(int descriptor);  // It also takes AT_FDCWD.
  const char* get() const { return text_; }
  std::size_t size() const { return size_; }

 private:
  static constexpr std::size_t kMaxSize = 2UL * PATH_MAX;
  std::size_t capacity() const { return text_ == short_text_ ? sizeof short_text_ : kMaxSize; }
  bool reserve(std::size_t size);

  char short_text_[200];
  char* text_ = short_text_;
  std::size_t size_ = 0;
  bool has_overflowed_ = false;
};

void* map_memory(std::size_t size, int flags);  // Returns null if it fails.
inline bool get_status(const char* path, struct stat& status, int flags = 0) {
  return ::syscall(SYS_newfstatat, AT_FDCWD, path, &status, flags) == 0;
}
bool is_same_file(const char* first, const char* second, int flags = AT_SYMLINK_NOFOLLOW);
inline bool is_dot_entry(const char* name) {
  return std::strcmp(name, ".") == 0 || std::strcmp(name, "..") == 0;
}
bool ends_with(const char* text, const char* end);
const char* last_component(const char* path);
const char* own_program();  // Returns the path with which this program was started.
bool is_git();              // Experiment trackers run it, and it examines every file of the project.

// The settings of one of the two variables.
struct Observer {
  static constexpr int kMaxFields = 1024;

  bool is_active() const { return count > kProject; }
  bool covers(const char* path) const { return is_active() && is_covered(path, fields[kProject]); }
  void log(Event event, const char* path, unsigned long long number = 0, const char* target = nullptr);

  const char* entry = nullptr;  // NAME=VALUE.
  const char* fields[kMaxFields] = {};
  int count = 0;
  int descriptor = -1;
};
Observer& step_observer();
Observer& trial_observer();
void log_program(Event event, const char* program);

// Whether a call follows a link at the end of its path. With `report`, it also tells the program where links
// lead.
enum class Links : unsigned char { follow, keep_last, report };

// A path that the program has passed, which must outlive it.
class File {
 public:
  File(int directory, const char* given, Links links = Links::follow);

  const char* given() const { return uses_own_link_ ? path() : given_; }  // The path for the C library.
  const char* path() const { return path_.get(); }                        // It is absolute, and has no links.
  bool is_observed() const { return is_in_step_ || is_in_trial_ || link_writer_ >= 0; }
  bool is_in_trial() const { return is_in_trial_; }  // It is false for a file that trials may share.
  long link_writer() const {
    return link_writer_;
  }  // It is -1 unless another trial's link leads to the file.
  void log(Event event, unsigned long long number = 0) const;

 private:
  void add_resolved(const char* text, bool follows_last, int depth);
  bool read_target(Text& target);

  const char* given_;
  Text name_, path_;  // The name is absolute, but keeps the links.
  long link_writer_ = -1;
  Links links_;
  bool is_in_step_ = false, is_in_trial_ = false, uses_own_link_ = false;
};

void log_source(const File& file);  // Logs a read that no call of open() shows.
void remember_new_file(const File& file, int descriptor);
bool wait_for_first_read(int descriptor);  // Returns whether the first read will call log_source().

// A trial has its own version of each file that it has truncated, created exclusively or renamed into place.
// The path that the program has named is a hard link to the latest version of any trial. The functions that
// take a File do nothing outside of trials.
struct OwnPath : Text {
  explicit OwnPath(const char* path) : Text(trial_observer().fields[kOwnFiles]) { add(path); }
};
long other_writer_of(const char* path);           // Returns -1 unless another trial has written the file.
bool is_of_other_trial(unsigned long long hash);  // It is false for a file that trials update in place.
// What this trial has done in a directory, which is identified by the hash of its path.
enum class Mark : unsigned char { has_found_other_entry, has_hidden_entries, is_removed };
void set_mark(unsigned long long hash, Mark mark);
bool has_mark(unsigned long long hash, Mark mark);
void note_found(const File& file);
// A trial keeps a directory that another trial has removed or renamed, but not one that the user has.
void note_removal(const File& file);  // Call it first.
bool is_removed_by_trial(unsigned long long hash);
// These two return whether `own` has become the path to use. `shared` is null for a missing file.
bool find_own_version(const File& file, Text& own);
bool prepare_open(const File& file, int flags, const struct stat* shared, Text& own);
// Gives a truncated version its shared name. If that fails, the descriptor becomes that of the shared file.
void publish_own_version(const File& file, int descriptor);
void share_lock_file(int descriptor);  // A lock works only if all trials have the same file.
void note_update(const File& file, const struct stat& status);
void note_creation(const File& file, bool gets_own_version);
// Returns whether the directory is new to the trial, although the entries of other trials have kept it in
// place.
bool create_own_directory(const File& file);
// Returns whether it is a temporary file that another trial is about to rename, and that must therefore stay.
bool is_unfinished_elsewhere(const File& file);
void adopt_renamed(const File& from, const File& to);  // It is for a rename that has already happened.
// `error` is that of removing the shared name. Returns whether the file is gone for this process.
bool forget_own_version(const File& file, int error);
// Returns whether it has renamed the trial's own version, so that only finish_rename() is left to do.
bool prepare_rename(const File& from, const File& to, unsigned flags);
void finish_rename(const File& from, const File& to);
void check_writer(const File& file);  // Logs a read of another trial's file.
void check_loaded(
    const File& file);  // It is for a file that the kernel or the loader has opened by its shared name.

}  // namespace troupe::observation
