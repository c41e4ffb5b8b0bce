#include "core/os/heavy_fence.h"

#include <linux/membarrier.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace troupe {
namespace {

bool membarrier(int command) { return ::syscall(SYS_membarrier, command, 0, 0) == 0; }

// Runs before main, because registration takes milliseconds once there are several threads.
bool register_for_fences() { return membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED); }

}  // namespace

const bool kHeavyFences = register_for_fences();

void heavy_fence() {
  std::atomic_thread_fence(std::memory_order_seq_cst);
  if (!kHeavyFences || membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED)) return;
  register_for_fences();  // A forked process may have to register again.
  membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED);
}

}  // namespace troupe
