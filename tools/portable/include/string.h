// Adds sigabbrev_np(), which came with glibc 2.32.
#include_next <string.h>

#if !__GLIBC_PREREQ(2, 32) && !defined(TROUPE_SIGABBREV)
#define TROUPE_SIGABBREV

static inline const char* sigabbrev_np(int number) {
  static const char* const kNames[] = {"HUP",  "INT",    "QUIT", "ILL",   "TRAP", "ABRT", "BUS",  "FPE",
                                       "KILL", "USR1",   "SEGV", "USR2",  "PIPE", "ALRM", "TERM", "STKFLT",
                                       "CHLD", "CONT",   "STOP", "TSTP",  "TTIN", "TTOU", "URG",  "XCPU",
                                       "XFSZ", "VTALRM", "PROF", "WINCH", "POLL", "PWR",  "SYS"};
  return number >= 1 && number <= 31 ? kNames[number - 1] : NULL;
}
#endif
