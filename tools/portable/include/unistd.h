// Adds gettid(), which came with glibc 2.30.
#include_next <unistd.h>

#if !__GLIBC_PREREQ(2, 30) && !defined(TROUPE_GETTID)
#define TROUPE_GETTID
#include <sys/syscall.h>

static inline pid_t gettid() { return (pid_t)syscall(SYS_gettid); }
#endif
