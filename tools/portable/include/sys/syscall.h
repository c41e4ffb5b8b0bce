// Adds a system call that came with Linux 5.3. Its callers handle kernels that lack it.
#include_next <sys/syscall.h>

#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
