#include "core/os/heavy_fence.h"

#include <linux/membarrier.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace troupe {
namespace {

bool membarrier(int command) { return ::syscall(SYS_membarrier, command, 0, 0) == 0; }

// Before main, while there is one thread: it costs milliseconds later.
bool register_for_fences() { return membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED); }

}  // namespace

const bool kHeavyFences = register_for_fences();

void heavy_fence() {
  std::atomic_thread_fence(std::memory_order_seq_cst);
  if (!kHeavyFences || membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED)) return;
  register_for_fences();  // a forked process may have to do so itself
  membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED);
}

}  // namespace troupe
