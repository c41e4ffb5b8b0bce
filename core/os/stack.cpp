#include "core/os/stack.h"

#include <pthread.h>

#include <cstddef>
#include <cstdint>

namespace troupe {
namespace {

struct Stack {
  std::uintptr_t end = 0;  // it grows downwards
  std::size_t size = 0;    // 0: the system does not tell
};

Stack own_stack() {
  pthread_attr_t attributes;
  if (::pthread_getattr_np(::pthread_self(), &attributes) != 0) return {};
  void* end = nullptr;
  std::size_t size = 0;
  ::pthread_attr_getstack(&attributes, &end, &size);
  ::pthread_attr_destroy(&attributes);
  return {reinterpret_cast<std::uintptr_t>(end), size};
}

bool less_is_left_than_one_in(std::size_t parts) {
  thread_local const Stack stack = own_stack();
  return reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)) - stack.end < stack.size / parts;
}

}  // namespace

bool stack_is_low() { return less_is_left_than_one_in(4); }
bool stack_is_nearly_full() { return less_is_left_than_one_in(16); }

}  // namespace troupe
