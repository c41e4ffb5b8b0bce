#include "core/base/pool.h"

#include <atomic>
#include <cstdlib>

#include "core/base/pool_trim.h"
#include "core/base/thread_sanitizer.h"

namespace troupe {
namespace {

constexpr std::size_t kStep = 64;       // size classes
constexpr std::size_t kLargest = 1024;  // beyond: malloc
constexpr unsigned kKeep = 4096;        // blocks a list keeps

// It has no constructor or destructor, so an access needs no check for its initialization.
struct Lists {
  struct Node {
    Node* next;
  };
  Node* head[kLargest / kStep] = {};
  unsigned count[kLargest / kStep] = {};
  unsigned limit = 0;  // It is 0 without an owner: objects may outlive the lists at a thread's end.
  unsigned trims = 0;  // Their number when the lists were last emptied.
  bool had_owner = false;
};
constinit thread_local Lists lists;
constinit std::atomic<unsigned> trims{0};
constexpr unsigned kTrimCheckBlocks = 64;

[[gnu::noinline]] void empty_lists() {
  lists.trims = trims.load(std::memory_order_relaxed);
  for (std::size_t s = 0; s < kLargest / kStep; ++s) {
    while (Lists::Node* node = lists.head[s]) {
      lists.head[s] = node->next;
      std::free(node);
    }
    lists.count[s] = 0;
  }
}

struct ListsOwner {
  // ThreadSanitizer forgets the earlier uses of a block only when it is freed.
  ListsOwner() { lists.limit = tsan::is_active ? 0 : kKeep; }
  ~ListsOwner() {
    empty_lists();
    lists.limit = 0;
  }
};

[[gnu::noinline]] void free_to_heap(void* block) {
  std::free(block);
  if (lists.had_owner) return;
  lists.had_owner = true;
  thread_local const ListsOwner owner;
}

constexpr std::size_t slot(std::size_t size) { return (size - 1) / kStep; }

}  // namespace

void pool_trim() noexcept {
  trims.fetch_add(1, std::memory_order_relaxed);
  empty_lists();
}

void* pool_allocate(std::size_t size) {
#if !defined(__SANITIZE_ADDRESS__)
  if (size != 0 && size <= kLargest) {
    std::size_t s = slot(size);
    Lists& own = lists;
    if (Lists::Node* node = own.head[s]) {
      own.head[s] = node->next;
      --own.count[s];
      return node;
    }
    // Whole cache lines: another thread's lists may take it, and its neighbours are with other processors.
    void* block = std::aligned_alloc(kStep, (s + 1) * kStep);
    if (block == nullptr) throw std::bad_alloc();
    return block;
  }
#endif
  void* block = std::malloc(size);
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

void pool_free(void* block, std::size_t size) noexcept {
#if !defined(__SANITIZE_ADDRESS__)
  if (size != 0 && size <= kLargest) {
    std::size_t s = slot(size);
    Lists& own = lists;
    if (own.count[s] < own.limit) {
      auto* node = static_cast<Lists::Node*>(block);
      node->next = own.head[s];
      own.head[s] = node;
      if (++own.count[s] % kTrimCheckBlocks == 0 && own.trims != trims.load(std::memory_order_relaxed))
        empty_lists();
      return;
    }
  }
#else
  (void)size;
#endif
  free_to_heap(block);
}

}  // namespace troupe
