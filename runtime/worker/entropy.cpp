#include "runtime/worker/entropy.h"

#include <dlfcn.h>
#include <link.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <random>

namespace troupe::entropy {
namespace {

// Constant-initialized, because the hooks run during the static initialization of any library.
constinit std::atomic<bool> drawn{false};
constinit std::atomic<std::uint64_t> own_seeds{0};
constinit std::atomic<std::uint64_t> driver_seeds{0};

void note_draw() {
  if (!drawn.load(std::memory_order_relaxed)) drawn.store(true, std::memory_order_relaxed);
}

void note_seed(std::uint32_t seed) {
  constexpr std::uint32_t kRecentSeconds = 60;
  constexpr std::uint64_t kPrime = 0x100000001b3;
  // The driver may have read the same second from the clock, which would look like a constant.
  if (static_cast<std::uint32_t>(std::time(nullptr)) - seed <= kRecentSeconds) note_draw();
  own_seeds = own_seeds * kPrime + seed + 1;
}

// The definition that the hook of this name hides.
template <class Function>
Function* hidden_definition(const char* name) {
  void* found = ::dlsym(RTLD_NEXT, name);
  if (found == nullptr) {
    std::fprintf(stderr, "troupe: %s was not found; link the C and C++ libraries dynamically\n", name);
    std::abort();
  }
  return reinterpret_cast<Function*>(found);
}

// The hooks of a plugin come too late in the search order to see any draw.
bool is_in_shared_library() {
  Dl_info info{};
  link_map* object = nullptr;
  bool is_found = ::dladdr1(&drawn, &info, reinterpret_cast<void**>(&object), RTLD_DL_LINKMAP) != 0;
  return is_found && *object->l_name != 0;
}

// An open stream may hold buffered random bytes, which every forked worker would read.
bool has_random_device_open() {
  std::error_code failed;
  for (std::filesystem::directory_iterator at("/proc/self/fd", failed), end; !failed && at != end;
       at.increment(failed)) {
    struct stat info{};
    if (::stat(at->path().c_str(), &info) != 0 || !S_ISCHR(info.st_mode)) continue;
    if (info.st_rdev == makedev(1, 8) || info.st_rdev == makedev(1, 9)) return true;
  }
  return false;
}

}  // namespace

std::uint64_t c_seeds() { return own_seeds; }

void set_driver_seeds(std::uint64_t seeds) { driver_seeds = seeds; }

bool was_drawn() {
  return drawn || (own_seeds != 0 && own_seeds != driver_seeds) || has_random_device_open() ||
         is_in_shared_library();
}

// ---- hooks ----
// Each has the symbol name of a library function, but its own C++ name, so that it does not depend on how the
// system headers declare that function.

[[gnu::weak]] ssize_t hook_getrandom(void* to, std::size_t size, unsigned flags) __asm__("getrandom");
[[gnu::weak]] int hook_getentropy(void* to, std::size_t size) __asm__("getentropy");
[[gnu::weak]] std::uint32_t hook_arc4random() __asm__("arc4random");
[[gnu::weak]] void hook_arc4random_buf(void* to, std::size_t size) __asm__("arc4random_buf");
[[gnu::weak]] std::uint32_t hook_arc4random_uniform(std::uint32_t bound) __asm__("arc4random_uniform");
[[gnu::weak]] void hook_srand(unsigned seed) __asm__("srand");
[[gnu::weak]] void hook_srandom(unsigned seed) __asm__("srandom");
[[gnu::weak]] void hook_srand48(long seed) __asm__("srand48");
[[gnu::weak]] unsigned hook_random_device(std::random_device* device) __asm__(
    "_ZNSt13random_device9_M_getvalEv");

// Allocators call this while they initialize, so it must not use dlsym, which allocates.
ssize_t hook_getrandom(void* to, std::size_t size, unsigned flags) {
  note_draw();
  return ::syscall(SYS_getrandom, to, size, flags);
}

int hook_getentropy(void* to, std::size_t size) {
  static auto* const next = hidden_definition<int(void*, std::size_t)>("getentropy");
  note_draw();
  return next(to, size);
}

std::uint32_t hook_arc4random() {
  static auto* const next = hidden_definition<std::uint32_t()>("arc4random");
  note_draw();
  return next();
}

void hook_arc4random_buf(void* to, std::size_t size) {
  static auto* const next = hidden_definition<void(void*, std::size_t)>("arc4random_buf");
  note_draw();
  next(to, size);
}

std::uint32_t hook_arc4random_uniform(std::uint32_t bound) {
  static auto* const next = hidden_definition<std::uint32_t(std::uint32_t)>("arc4random_uniform");
  note_draw();
  return next(bound);
}

void hook_srand(unsigned seed) {
  static auto* const next = hidden_definition<void(unsigned)>("srand");
  note_seed(seed);
  next(seed);
}

void hook_srandom(unsigned seed) {
  static auto* const next = hidden_definition<void(unsigned)>("srandom");
  note_seed(seed);
  next(seed);
}

void hook_srand48(long seed) {
  static auto* const next = hidden_definition<void(long)>("srand48");
  note_seed(static_cast<std::uint32_t>(seed));
  next(seed);
}

unsigned hook_random_device(std::random_device* device) {
  static auto* const next =
      hidden_definition<unsigned(std::random_device*)>("_ZNSt13random_device9_M_getvalEv");
  note_draw();
  return next(device);
}

}  // namespace troupe::entropy
