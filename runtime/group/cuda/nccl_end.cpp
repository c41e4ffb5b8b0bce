#include "runtime/group/cuda/nccl_end.h"

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <system_error>
#include <thread>

#include "core/os/signals.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kForPeers{30}, kAtExit{5}, kForLaunch{3};

std::atomic<int> under_way{0};
std::atomic<bool> cuda_ends{false};

template <class Done>
void wait_until(std::chrono::seconds max, Done done) {
  auto limit = std::chrono::steady_clock::now() + max;
  while (!done() && std::chrono::steady_clock::now() < limit)
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
}

bool finalize(const NcclEnd& end) {
  ncclResult_t state = end.nccl.finalize(end.communicator);
  if (state != ncclSuccess && state != ncclInProgress) return false;
  wait_until(kForPeers, [&] {
    while (cuda_ends) std::this_thread::sleep_for(kForPeers);  // The process is exiting.
    if (end.nccl.async_error(end.communicator, &state) != ncclSuccess) state = ncclInternalError;
    return state != ncclInProgress;
  });
  return state == ncclSuccess;
}

void finish(NcclEnd& end) {
  // Only the abort can end a call that is blocked.
  wait_until(kForLaunch, [&] { return !*end.is_in_call; });
  end.cuda.set_device(end.device);
  if (end.is_healthy && finalize(end))
    end.nccl.destroy(end.communicator);
  else
    end.nccl.abort(end.communicator);
  end.stream.reset();
  end.closing.reset();
}

}  // namespace

bool gpu_groups_are_closing() { return under_way != 0; }

std::shared_ptr<void> begin_closing() {
  // CUDA's own handler, which runs after this one, destroys the state that these threads use.
  [[maybe_unused]] static const int once = std::atexit([] {
    wait_until(kAtExit, [] { return under_way == 0; });
    cuda_ends = true;
  });
  ++under_way;
  return {&under_way, [](void*) { --under_way; }};
}

void end_in_background(NcclEnd end) {
  auto shared = std::make_shared<NcclEnd>(std::move(end));
  try {
    thread_without_signals([shared] { finish(*shared); }).detach();
  } catch (const std::system_error&) {
    finish(*shared);  // Blocking is better than leaving kernels that never finish.
  }
}

}  // namespace troupe
