// Replaces the functions of the C library that list directories.
//
// A trial sees its own entries, even if another trial has removed their shared names. In a directory where it
// has any, it does not see those of other trials, so it deletes and resumes only from its own checkpoints.
#include <dirent.h>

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

void log_listing(const File& file, void* caller, bool is_found) {
  KeepErrno kept;
  if (file.is_observed() && step_observer().is_active() && !is_search_for_modules(caller))
    file.log(is_found ? Event::listed : Event::missed);
}

struct Listing {
  DIR* shared;
  DIR* own;
  unsigned long long hash;  // Of the directory's path.
  bool may_hide, has_own_entries, has_listed_own;
};
Listing listings[64];

Listing* listing_of(const DIR* shared) {
  if (shared == nullptr || !trial_observer().is_active()) return nullptr;
  for (Listing& listing : listings) {
    if (__atomic_load_n(&listing.shared, __ATOMIC_RELAXED) == shared) return &listing;
  }
  return nullptr;
}

bool has_entry(DIR* directory, const char* name, struct stat& status) {
  return ::syscall(SYS_newfstatat, ::dirfd(directory), name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

// Programs signal each other through empty files.
bool is_marker(DIR* directory, const char* name) {
  struct stat status{};
  return has_entry(directory, name, status) && S_ISREG(status.st_mode) && status.st_size == 0;
}

template <class Read>
dirent64* read_entry(DIR* shared, Read read) {
  Listing* listing = listing_of(shared);
  if (listing == nullptr) return read(shared);
  KeepErrno kept;
  struct stat status{};
  auto hash_of_entry = [&](const dirent64* entry) {
    return hash_of(entry->d_name, hash_of("/", listing->hash));
  };
  while (!listing->has_listed_own) {
    dirent64* entry = read(listing->own);
    listing->has_listed_own = entry == nullptr;
    if (entry == nullptr || is_dot_entry(entry->d_name)) continue;
    if (entry->d_type == DT_DIR && !has_entry(shared, entry->d_name, status) &&
        !is_removed_by_trial(hash_of_entry(entry)))
      continue;
    listing->has_own_entries = true;
    return entry;
  }
  for (;;) {
    errno = kept.value;
    dirent64* entry = read(shared);
    kept.value = errno;
    if (entry == nullptr || !listing->has_own_entries || is_dot_entry(entry->d_name)) return entry;
    if (has_entry(listing->own, entry->d_name, status)) continue;
    if (!listing->may_hide || !is_of_other_trial(hash_of_entry(entry)) || is_marker(shared, entry->d_name))
      return entry;
    set_mark(listing->hash, Mark::has_hidden_entries);
  }
}

DIR* add_own_entries(const File& file, DIR* shared, bool may_hide);

}  // namespace

TROUPE_WRAP(DIR*, opendir, (const char* path)) {
  File file(AT_FDCWD, path);
  Text own;
  bool uses_own = find_own_version(file, own);
  DIR* result = TROUPE_NEXT(opendir)(uses_own ? own.get() : file.given());
  log_listing(file, __builtin_return_address(0), result != nullptr);
  return uses_own ? result : add_own_entries(file, result, true);
}

// Programs list a descriptor in order to remove the directory, so they must see all of its entries.
TROUPE_WRAP(DIR*, fdopendir, (int directory)) {
  File file(directory, ".");
  DIR* result = TROUPE_NEXT(fdopendir)(directory);
  log_listing(file, nullptr, result != nullptr);
  return add_own_entries(file, result, false);
}

TROUPE_WRAP(int, closedir, (DIR * shared)) {
  if (Listing* listing = listing_of(shared)) {
    TROUPE_NEXT(closedir)(listing->own);
    __atomic_store_n(&listing->shared, nullptr, __ATOMIC_RELEASE);
  }
  return TROUPE_NEXT(closedir)(shared);
}

TROUPE_WRAP(void, rewinddir, (DIR * shared)) {
  if (Listing* listing = listing_of(shared)) {
    TROUPE_NEXT(rewinddir)(listing->own);
    listing->has_listed_own = false;
  }
  TROUPE_NEXT(rewinddir)(shared);
}

// NOLINTBEGIN(bugprone-macro-parentheses)
#define TROUPE_WRAP_LISTINGS(suffix)                                                                \
  TROUPE_WRAP(dirent64*, readdir##suffix, (DIR * shared)) {                                         \
    return read_entry(shared, TROUPE_NEXT(readdir##suffix));                                        \
  }                                                                                                 \
  TROUPE_WRAP(int, scandir##suffix, (const char* path, void* names, void* filter, void* order)) {   \
    int result = TROUPE_NEXT(scandir##suffix)(path, names, filter, order);                          \
    log_listing({AT_FDCWD, path}, nullptr, result >= 0);                                            \
    return result;                                                                                  \
  }                                                                                                 \
  TROUPE_WRAP(int, glob##suffix, (const char* pattern, int flags, void* on_error, void* matches)) { \
    if (const char* wildcard = std::strpbrk(pattern, "*?[")) {                                      \
      Text start;                                                                                   \
      start.add(pattern, wildcard - pattern);                                                       \
      start.truncate(last_component(start.get()) - start.get());                                    \
      log_listing({AT_FDCWD, start.add(".").get()}, nullptr, true);                                 \
    }                                                                                               \
    return TROUPE_NEXT(glob##suffix)(pattern, flags, on_error, matches);                            \
  }
TROUPE_WRAP_LISTINGS()
TROUPE_WRAP_LISTINGS(64)
// NOLINTEND(bugprone-macro-parentheses)

namespace {

DIR* add_own_entries(const File& file, DIR* shared, bool may_hide) {
  KeepErrno kept;
  DIR* own =
      shared != nullptr && file.is_in_trial() ? TROUPE_NEXT(opendir)(OwnPath(file.path()).get()) : nullptr;
  if (own == nullptr) return shared;
  for (Listing& listing : listings) {
    if (DIR* none = nullptr; !__atomic_compare_exchange_n(&listing.shared, &none, shared, false,
                                                          __ATOMIC_ACQUIRE, __ATOMIC_RELAXED))
      continue;
    unsigned long long hash = hash_of(file.path());
    // The project's own directory has files for all purposes.
    may_hide &= !is_inside(trial_observer().fields[kProject], file.path());
    listing = {shared, own, hash, may_hide && !has_mark(hash, Mark::has_found_other_entry), false, false};
    return shared;
  }
  TROUPE_NEXT(closedir)(own);
  return shared;
}

}  // namespace
}  // namespace troupe::observation
