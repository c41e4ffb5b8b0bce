// Follows a process into the programs that it starts, also if it clears their environment. A program that is
// logged as executing but not as started has not loaded this library.
#include <alloca.h>
#include <link.h>

#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <initializer_list>

#include "actors/support/observation/preload/preload.h"

namespace troupe::observation {
namespace {

constexpr const char* kPreload = "LD_PRELOAD=";
const char* own_path = "";

const char* find_entry(char* const* variables, const char* entry) {
  std::size_t size = std::strcspn(entry, "=") + 1;
  for (; variables != nullptr && *variables != nullptr; ++variables) {
    if (std::strncmp(*variables, entry, size) == 0) return *variables;
  }
  return nullptr;
}

// `run` takes the environment to use.
template <class Run>
auto with_observation(char* const* given, Run run) {
  std::size_t count = 0;
  while (given != nullptr && given[count] != nullptr) ++count;
  constexpr std::size_t kMaxAdded = 4;
  auto** variables = static_cast<const char**>(alloca((count + kMaxAdded) * sizeof(char*)));
  const char* others = find_entry(given, kPreload);
  bool is_preloaded = others != nullptr && std::strstr(others, last_component(own_path)) != nullptr;
  std::size_t used = 0;
  for (std::size_t at = 0; at < count; ++at) {
    if (is_preloaded || given[at] != others) variables[used++] = given[at];
  }
  Text preload(others != nullptr ? others : kPreload);
  if (!is_preloaded) variables[used++] = preload.add(others != nullptr ? ":" : "").add(own_path).get();
  for (const char* entry : {step_observer().entry, trial_observer().entry}) {
    if (entry != nullptr && find_entry(given, entry) == nullptr) variables[used++] = entry;
  }
  variables[used] = nullptr;
  return run(const_cast<char* const*>(variables));
}

// A program may find its libraries and data by its path, so it keeps that unless another trial has replaced
// it.
const char* version_to_load(const File& file, Text& own) {
  KeepErrno kept;
  log_source(file);
  return find_own_version(file, own) && !is_same_file(own.get(), file.path()) ? own.get() : file.given();
}

// `start` takes the program and the environment, and returns 0 if the program has started.
template <class Start>
int start_program(const char* program, char* const* variables, Start start) {
  File file(AT_FDCWD, std::strchr(program, '/') != nullptr ? program : nullptr);
  Text own;
  if (file.given() != nullptr) program = version_to_load(file, own);
  log_program(Event::executing, program);
  int result = with_observation(variables, [&](char* const* used) { return start(program, used); });
  if (result != 0) log_program(Event::not_executed, program);
  return result;
}

struct OwnLibrary {
  bool exists;
  void* handle;
};

[[gnu::noinline]] OwnLibrary load_own_library(const char* path, int flags, void* (*load)(const char*, int)) {
  File file(AT_FDCWD, path);
  Text own;
  const char* used = version_to_load(file, own);
  if (Text found; !find_own_version(file, found)) return {false, nullptr};
  void* handle = load(used, flags);
  if (used != own.get()) check_loaded(file);
  return {true, handle};
}

// system() and popen() pass on the environment of this process, which must not change unless it has to.
template <class Run>
auto run_shell(Run run) {
  return with_observation(environ, [&](char* const* variables) {
    for (; *variables != nullptr; ++variables) {
      const char* equals = std::strchr(*variables, '=');
      const char* present = find_entry(environ, *variables);
      if (equals != nullptr &&
          (present == nullptr || (present != *variables && find_entry(variables, kPreload) == *variables)))
        ::setenv(Text().add(*variables, equals - *variables).get(), equals + 1, 1);
    }
    return run();
  });
}

// `run` takes the arguments of a function such as execl(), and those that follow them.
template <class Run>
int with_arguments(const char* first, va_list rest, Run run) {
  va_list counted;
  va_copy(counted, rest);
  std::size_t count = 1;
  for (const char* word = first; word != nullptr; word = va_arg(counted, const char*)) ++count;
  va_end(counted);
  auto** words = static_cast<const char**>(alloca(count * sizeof(char*)));
  words[0] = first;
  for (std::size_t at = 1; at < count; ++at) words[at] = va_arg(rest, const char*);
  return run(const_cast<char* const*>(words), rest);
}

// Go calls the kernel directly, even in a program that loads the C library.
bool is_go_program(const dl_phdr_info& object) {
  for (int at = 0; at < object.dlpi_phnum; ++at) {
    const auto& segment = object.dlpi_phdr[at];
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as numbers.
    const auto* notes = reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr);
    constexpr char kGoBuildId[] = "\4\0\0\0Go\0";  // The type and the name of the note.
    if (segment.p_type == PT_NOTE &&
        ::memmem(notes, segment.p_memsz, kGoBuildId, sizeof kGoBuildId) != nullptr)
      return true;
  }
  return false;
}

void log_loaded(const char* path, bool is_at_start) {
  File file(AT_FDCWD, path);
  log_source(file);
  if (is_at_start) check_loaded(file);
}

// `uses_go` is null at the end of the program.
int log_object(dl_phdr_info* object, std::size_t /*size*/, void* uses_go) {
  if (*object->dlpi_name == 0 && uses_go != nullptr) *static_cast<bool*>(uses_go) |= is_go_program(*object);
  if (object->dlpi_name != own_path && std::strchr(object->dlpi_name, '/') != nullptr)
    log_loaded(object->dlpi_name, uses_go != nullptr);
  return 0;
}

[[gnu::constructor]] void begin_program() {
  KeepErrno kept;
  if (Dl_info library{}; ::dladdr(&own_path, &library) != 0) own_path = library.dli_fname;
  bool uses_go = false;
  ::dl_iterate_phdr(log_object, &uses_go);
  log_loaded(own_program(), true);
  if (!uses_go) log_program(Event::started, own_program());
}

// The program may have loaded further libraries.
[[gnu::destructor]] void end_program() { ::dl_iterate_phdr(log_object, nullptr); }

}  // namespace

// Without this option, AddressSanitizer refuses to run after a preloaded library.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
TROUPE_WRAP(const char*, __asan_default_options, ()) { return "verify_asan_link_order=0"; }

// The loader searches the paths of the library that has called it, so the last call must be a jump.
TROUPE_WRAP(void*, dlopen, (const char* path, int flags)) {
  auto load = TROUPE_NEXT(dlopen);
  bool is_path = path != nullptr && std::strchr(path, '/') != nullptr && std::strchr(path, '$') == nullptr;
  auto [is_own, handle] = is_path ? load_own_library(path, flags, load) : OwnLibrary{};
  if (is_own) return handle;
  return load(path, flags);
}

TROUPE_WRAP(int, execve, (const char* path, char* const* words, char* const* variables)) {
  return start_program(path, variables, [&](const char* program, char* const* used) {
    return TROUPE_NEXT(execve)(program, words, used);
  });
}
TROUPE_WRAP(int, execvpe, (const char* name, char* const* words, char* const* variables)) {
  return start_program(name, variables, [&](const char* program, char* const* used) {
    return TROUPE_NEXT(execvpe)(program, words, used);
  });
}
TROUPE_WRAP(int, fexecve, (int file, char* const* words, char* const* variables)) {
  return with_observation(variables,
                          [&](char* const* used) { return TROUPE_NEXT(fexecve)(file, words, used); });
}
TROUPE_WRAP(int, execv, (const char* path, char* const* words)) { return wrap_execve(path, words, environ); }
TROUPE_WRAP(int, execvp, (const char* name, char* const* words)) {
  return wrap_execvpe(name, words, environ);
}

// NOLINTBEGIN(cert-dcl50-cpp,bugprone-macro-parentheses)
#define TROUPE_WRAP_EXEC_LIST(name, execute, variables)                                              \
  TROUPE_WRAP(int, name, (const char* path, const char* first, ...)) {                               \
    va_list all;                                                                                     \
    va_start(all, first);                                                                            \
    int result = with_arguments(first, all, [&](char* const* words, [[maybe_unused]] va_list rest) { \
      return execute(path, words, variables);                                                        \
    });                                                                                              \
    va_end(all);                                                                                     \
    return result;                                                                                   \
  }
TROUPE_WRAP_EXEC_LIST(execl, wrap_execve, environ)
TROUPE_WRAP_EXEC_LIST(execlp, wrap_execvpe, environ)
TROUPE_WRAP_EXEC_LIST(execle, wrap_execve, va_arg(rest, char* const*))

#define TROUPE_WRAP_SPAWN(name)                                                              \
  TROUPE_WRAP(int, name,                                                                     \
              (pid_t * child, const char* path, const void* actions, const void* attributes, \
               char* const* words, char* const* variables)) {                                \
    return start_program(path, variables, [&](const char* program, char* const* used) {      \
      return TROUPE_NEXT(name)(child, program, actions, attributes, words, used);            \
    });                                                                                      \
  }
TROUPE_WRAP_SPAWN(posix_spawn)
TROUPE_WRAP_SPAWN(posix_spawnp)
// NOLINTEND(cert-dcl50-cpp,bugprone-macro-parentheses)

TROUPE_WRAP(int, system, (const char* command)) {
  return run_shell([&] { return TROUPE_NEXT(system)(command); });
}
TROUPE_WRAP(FILE*, popen, (const char* command, const char* mode)) {
  return run_shell([&] { return TROUPE_NEXT(popen)(command, mode); });
}

}  // namespace troupe::observation
