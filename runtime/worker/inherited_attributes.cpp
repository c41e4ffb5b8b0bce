#include "runtime/worker/inherited_attributes.h"

#include <pthread.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "runtime/worker/entropy.h"

namespace troupe {

namespace {

constexpr rlim_t kLargestThreadStack = rlim_t{256} << 20;

// umask() cannot read the mask without changing it for all threads.
unsigned long own_umask() {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;) {
    if (word == "Umask:" && status >> word) return std::stoul(word, nullptr, 8);
  }
  return S_IWGRP | S_IWOTH;
}

std::uint32_t ignored_signals() {
  std::uint32_t all = 0;
  for (int number = 1; number < 32; ++number) {
    struct sigaction action{};
    if (::sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_IGN) all |= 1U << number;
  }
  return all;
}

rlimit limit_of(int resource) {
  rlimit limit{};
  ::getrlimit(resource, &limit);
  return limit;
}

void set_soft_limit(int resource, rlim_t wanted) {
  rlimit limit = limit_of(resource);
  limit.rlim_cur = std::min(wanted, limit.rlim_max);
  ::setrlimit(resource, &limit);
}

// Methods run on threads, whose default stack size the C library has fixed before main.
void widen_thread_stacks(rlim_t bytes) {
  pthread_attr_t usual;
  if (::pthread_getattr_default_np(&usual) != 0) return;
  std::size_t before = 0;
  ::pthread_attr_getstacksize(&usual, &before);
  ::pthread_attr_setstacksize(&usual, std::max<std::size_t>(before, bytes));
  ::pthread_setattr_default_np(&usual);
  ::pthread_attr_destroy(&usual);
}

}  // namespace

std::string own_attributes() {
  std::ostringstream out;
  out.imbue(std::locale::classic());
  out << ignored_signals() << ' ' << own_umask() << ' ' << ::getpriority(PRIO_PROCESS, ::getpid()) << ' '
      << limit_of(RLIMIT_STACK).rlim_cur << ' ' << limit_of(RLIMIT_CORE).rlim_cur << ' '
      << entropy::c_seeds();
  return out.str();
}

void adopt_attributes() {
  const char* text = std::getenv(kAttributesVariable);
  if (text == nullptr) return;
  std::istringstream in(text);
  in.imbue(std::locale::classic());
  ::unsetenv(kAttributesVariable);
  std::uint32_t ignored = 0;
  mode_t mask = 0;
  int nice = 0;
  rlim_t stack = 0, core = 0;
  in >> ignored >> mask >> nice >> stack >> core;
  // SIGPIPE is never inherited from the node, because spawn_process resets it.
  std::uint32_t of_the_node = ignored_signals() & ~ignored & ~(1U << SIGPIPE);
  for (int number = 1; number < 32; ++number) {
    if ((of_the_node >> number & 1) != 0) std::signal(number, SIG_DFL);
  }
  if (!in) return;
  if (std::uint64_t seeds = 0; in >> seeds) entropy::set_driver_seeds(seeds);
  ::umask(mask);
  if (nice > ::getpriority(PRIO_PROCESS, 0)) ::setpriority(PRIO_PROCESS, 0, nice);
  set_soft_limit(RLIMIT_CORE, core);
  // With an unlimited stack, the threads of a newly executed worker would get only 2 MiB.
  set_soft_limit(RLIMIT_STACK, std::min(stack, kLargestThreadStack));
  widen_thread_stacks(limit_of(RLIMIT_STACK).rlim_cur);
}

}  // namespace troupe
