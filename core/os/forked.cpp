#include "core/os/forked.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>

namespace troupe {
namespace {

// The table maps descriptors to socket inodes, because a descriptor may be reused before a fork.
constexpr int kMaxDescriptors = 1 << 16;
std::array<std::atomic<std::uint64_t>, kMaxDescriptors> sockets;
std::atomic<int> highest{-1};
std::array<std::atomic<void (*)()>, 8> handlers;

// Returns the inode, or 0 if the descriptor is not a socket.
std::uint64_t socket_at(int fd) {
  struct stat info{};
  return ::fstat(fd, &info) == 0 && S_ISSOCK(info.st_mode) ? info.st_ino : 0;
}

// The descriptors stay allocated, so that the library cannot write to a file that the child opens later.
void give_up_sockets() {
  int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  for (int fd = 0; fd <= highest; ++fd) {
    std::uint64_t known = sockets[static_cast<std::size_t>(fd)].exchange(0);
    if (known == 0 || socket_at(fd) != known) continue;
    if (null < 0 || ::dup3(null, fd, O_CLOEXEC) < 0) ::close(fd);
  }
  if (null >= 0) ::close(null);
}

void in_child() {
  give_up_sockets();
  for (auto& handler : handlers) {
    if (void (*run)() = handler) run();
  }
}

void enlist() {
  static const int once = ::pthread_atfork(nullptr, nullptr, in_child);
  (void)once;
}

}  // namespace

void keep_from_forks(int fd) {
  if (fd < 0 || fd >= kMaxDescriptors) return;
  enlist();
  sockets[static_cast<std::size_t>(fd)] = socket_at(fd);
  for (int known = highest; known < fd && !highest.compare_exchange_weak(known, fd);) {
  }
}

void in_forked_children(void (*run)()) {
  enlist();
  for (auto& handler : handlers) {
    void (*none)() = nullptr;
    if (handler == run || handler.compare_exchange_strong(none, run)) return;
  }
}

}  // namespace troupe
