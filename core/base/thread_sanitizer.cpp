#include "core/base/thread_sanitizer.h"

namespace troupe::tsan {

// The sanitizer's interface. These functions are null unless the program links it.
[[gnu::weak]] void sanitizer_acquire(const void* address) __asm__("__tsan_acquire");
[[gnu::weak]] void sanitizer_release(const void* address) __asm__("__tsan_release");
[[gnu::weak]] void begin_ignoring(const char* file, int line) __asm__("AnnotateIgnoreWritesBegin");
[[gnu::weak]] void end_ignoring(const char* file, int line) __asm__("AnnotateIgnoreWritesEnd");

#ifdef __SANITIZE_THREAD__
const bool is_active = false;
#else
const bool is_active = &sanitizer_acquire != nullptr && &begin_ignoring != nullptr;
#endif

void declare_release(const void* address) { sanitizer_release(address); }
void declare_acquire(const void* address) { sanitizer_acquire(address); }

bool set_hidden(bool is_hidden, const void* lock) {
  static constinit thread_local bool was_hidden = false;
  if (was_hidden == is_hidden) return false;
  was_hidden = is_hidden;
  if (lock != nullptr) {
    sanitizer_acquire(lock);
    sanitizer_release(lock);
  }
  (is_hidden ? begin_ignoring : end_ignoring)(__FILE__, __LINE__);  // This covers reads too.
  return true;
}

}  // namespace troupe::tsan
