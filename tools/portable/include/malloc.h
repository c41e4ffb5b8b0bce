// Adds mallinfo2(), which came with glibc 2.33. Its counters overflow at 2 GiB here; only tests and
// benchmarks read them.
#include_next <malloc.h>

#if !__GLIBC_PREREQ(2, 33)
#define mallinfo2 mallinfo
#endif
