#include "runtime/device/device_driver.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <thread>

#include "core/base/clock.h"

namespace troupe {
namespace {

std::atomic<DeviceDriver*> installed{nullptr};

struct LoadedCuda {
  std::string why;
  DeviceDriver* driver = cuda_device_driver(why);
};

const LoadedCuda& loaded_cuda() {
  static const auto* cuda = new LoadedCuda;
  return *cuda;
}

}  // namespace

DeviceDriver* device_driver() {
  if (auto* driver = installed.load(std::memory_order_acquire)) return driver;
  return loaded_cuda().driver;
}

const std::string& why_no_device_driver() { return loaded_cuda().why; }

void install_device_driver(DeviceDriver* driver) { installed.store(driver, std::memory_order_release); }

Result<void> wait_for_event(DeviceDriver& driver, int device, DeviceDriver::Event event,
                            std::int64_t deadline) {
  constexpr auto kFirst = std::chrono::microseconds(2), kLongest = std::chrono::microseconds(500);
  for (auto pause = kFirst;; pause = std::min(pause * 2, kLongest)) {
    auto done = driver.done(device, event);
    if (!done) return done.error();
    if (*done) return {};
    if (steady_ns() >= deadline)
      return Error(ErrorKind::deadline_exceeded,
                   fmt::format("cuda:{} did not finish a copy in time", device));
    std::this_thread::sleep_for(pause);
  }
}

}  // namespace troupe
