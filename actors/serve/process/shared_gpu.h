// Coordinates the engines that share a GPU. They size their caches from the GPU's free memory, which must not
// change meanwhile.
//
// Thread: any. Errors: Failure.
#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace troupe::serve {

// While it exists, no other engine of this user starts on the GPU.
class GpuStartLock {
 public:
  // Waits for the engines that are starting, and throws after `limit`.
  GpuStartLock(const std::string& gpu, std::chrono::milliseconds limit, const std::stop_token& unwanted);
  ~GpuStartLock();
  GpuStartLock(const GpuStartLock&) = delete;
  GpuStartLock& operator=(const GpuStartLock&) = delete;

 private:
  int file_;
};

// Returns the free share of the GPU's memory, or nothing if nvidia-smi cannot tell.
std::optional<double> free_share_of_gpu(const std::string& gpu, const std::vector<std::string>& environment);

}  // namespace troupe::serve
