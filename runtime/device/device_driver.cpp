#include "runtime/device/device_driver.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <chrono>

#include "core/base/clock.h"
#include "runtime/device/polling_backoff.h"

namespace troupe {
namespace {

struct LoadedCuda {
  std::string why;
  DeviceDriver* driver = cuda_device_driver(why);
};

const LoadedCuda& loaded_cuda() {
  static const auto* cuda = new LoadedCuda;
  return *cuda;
}

}  // namespace

DeviceDriver* device_driver() { return loaded_cuda().driver; }

const std::string& why_no_device_driver() { return loaded_cuda().why; }

Result<void> wait_for_event(DeviceDriver& driver, int device, DeviceDriver::Event event,
                            std::int64_t deadline) {
  for (PollingBackoff backoff;; backoff.pause()) {
    auto done = driver.done(device, event);
    if (!done) return done.error();
    if (*done) return {};
    if (steady_ns() >= deadline)
      return Error(ErrorKind::deadline_exceeded,
                   fmt::format("cuda:{} did not finish a copy in time", device));
  }
}

}  // namespace troupe
