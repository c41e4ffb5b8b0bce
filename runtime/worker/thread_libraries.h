// OpenMP runtimes and BLAS libraries read OMP_NUM_THREADS once, when they are loaded. A forked worker keeps
// the zygote's thread count: omp_set_num_threads would change it for the calling thread only. Thread-safe.
#pragma once

namespace troupe::zygote {

// Whether this process has loaded such a library.
bool has_thread_library();

}  // namespace troupe::zygote
