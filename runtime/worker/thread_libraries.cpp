#include "runtime/worker/thread_libraries.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>

namespace troupe::zygote {

// Finds a statically linked libgomp, whose symbols dlsym cannot see. It is never called.
[[gnu::weak]] void linked_gomp_parallel() __asm__("GOMP_parallel");

bool has_thread_library() {
  constexpr std::array kSymbols = {"omp_get_max_threads", "openblas_get_num_threads", "MKL_Get_Max_Threads",
                                   "bli_thread_get_num_threads"};
  return &linked_gomp_parallel != nullptr ||
         std::any_of(kSymbols.begin(), kSymbols.end(),
                     [](const char* symbol) { return ::dlsym(RTLD_DEFAULT, symbol) != nullptr; });
}

}  // namespace troupe::zygote
