// The parts of the library that every process of a workflow step or trial loads through LD_PRELOAD.
//
// It runs inside any program, also in signal handlers and after vfork(). It therefore allocates no memory,
// takes no lock, and reaches the file system only through syscall(). Any thread. Errors are ignored, and
// the wrappers restore errno.
#pragma once

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstring>

#include "actors/support/observation/protocol.h"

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

// Text that becomes empty if it exceeds the length of a path.
class Text {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): clearing the buffer would slow down every call.
  explicit Text(const char* start = "") { add(start); }
  Text& add(const char* text) { return add(text, std::strlen(text)); }
  Text& add(const char* text, std::size_t size);
  Text& add_number(unsigned long long number);
  void truncate(std::size_t size);
  const char* get() const { return text_; }
  std::size_t size() const { return size_; }

 private:
  char text_[PATH_MAX];
  std::size_t size_ = 0;
  bool has_overflowed_ = false;
};

inline bool get_status(const char* path, struct stat& status, int flags = 0) {
  return ::syscall(SYS_newfstatat, AT_FDCWD, path, &status, flags) == 0;
}
bool is_inside(const char* path, const char* directory);  // It is true for the directory itself.
bool ends_with(const char* text, const char* end);
const char* last_component(const char* path);
const char* own_program();  // Returns the path with which this program was started.

// The settings of one of the two variables.
struct Observer {
  static constexpr int kMaxFields = 256;

  bool is_active() const { return count > kProject; }
  bool covers(const char* path) const;
  void log(Event event, const char* path, unsigned long long number = 0);

  const char* entry = nullptr;  // NAME=VALUE.
  const char* fields[kMaxFields] = {};
  int count = 0;
  int descriptor = -1;
};
Observer& step_observer();
Observer& trial_observer();
void log_program(Event event, const char* program);

// A path as the program has passed it.
class File {
 public:
  File(int directory, const char* given);

  const char* path() const { return path_.get(); }  // It is normal and absolute.
  bool is_observed() const { return is_in_step_ || is_in_trial_; }
  bool is_in_trial() const { return is_in_trial_; }  // It is false for a file that trials may share.
  void log(Event event, unsigned long long number = 0) const;
  void log_read(const struct stat& status) const;

 private:
  Text path_;
  bool is_in_step_ = false, is_in_trial_ = false;
};

// A trial has its own version of each file that it has created or replaced. The path that the program has
// named is a hard link to the latest version of any trial. The functions do nothing outside of trials.
bool may_be_shared(const char* path);
// These two return whether `own` has become the path to use.
bool find_own_version(const File& file, Text& own);
bool prepare_open(const File& file, int flags, Text& own);
void finish_write(const File& file, bool is_new_file);
void create_own_directory(const File& file);
// Returns whether it is a temporary file that another trial is about to rename, and that must therefore stay.
bool is_unfinished_elsewhere(const File& file);
void adopt_renamed(const File& from, const File& to);  // It is for a rename that has already happened.
void forget_own_version(const File& file, int flags);  // The flags are those of unlinkat().
// Returns whether it has renamed the trial's own version, so that only finish_rename() is left to do.
bool prepare_rename(const File& from, const File& to, unsigned flags);
void finish_rename(const File& from, const File& to);
void check_writer(const File& file);  // Logs a read of another trial's file.

}  // namespace troupe::observation
