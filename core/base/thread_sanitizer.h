// Supports programs that are built with ThreadSanitizer and linked with a library that is not.
//
// The sanitizer cannot see the library's atomic operations, so it would report races wherever they order
// accesses. The library therefore hides its own accesses, and declares the order in which it hands the
// program's data between threads. All of this is inactive in other programs, and in an instrumented library.
//
// Thread-safe.
#pragma once

namespace troupe::tsan {

extern const bool is_active;

[[gnu::cold]] void declare_release(const void* address);
[[gnu::cold]] void declare_acquire(const void* address);
// Returns whether the thread's mode has changed. A change both acquires and releases a non-null `lock`.
[[gnu::cold]] bool set_hidden(bool is_hidden, const void* lock);

// What a thread did before release() happens before what another does after acquire() of the same address.
inline void release(const void* address) {
  if (is_active) [[unlikely]]
    declare_release(address);
}
inline void acquire(const void* address) {
  if (is_active) [[unlikely]]
    declare_acquire(address);
}

// Hides or shows this thread's accesses during its lifetime.
template <bool IsHidden>
class Scope {
 public:
  explicit Scope(const void* lock = nullptr) {
    if (is_active && set_hidden(IsHidden, lock)) [[unlikely]]
      changed_with_ = lock != nullptr ? lock : this;
  }
  ~Scope() {
    if (changed_with_ != nullptr) [[unlikely]]
      set_hidden(!IsHidden, changed_with_ != this ? changed_with_ : nullptr);
  }
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;

 private:
  const void* changed_with_ = nullptr;  // The lock, this object if there is none, or null without a change.
};
using LibraryScope = Scope<true>;
using ProgramScope = Scope<false>;

}  // namespace troupe::tsan
