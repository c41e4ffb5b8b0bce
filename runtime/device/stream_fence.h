// A StreamFence stands for the GPU work that was queued on one or more streams at some point in time. Other
// streams, or the host, can wait for that work.
//
// Fences are immutable values and thread-safe. An empty fence is always done. If recording failed, every use
// of the fence returns that error.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "runtime/device/device_driver.h"

namespace troupe {

class StreamFence {
 public:
  // Does not block. A null stream is the device's default stream.
  static StreamFence after(DeviceDriver& driver, int device, DeviceDriver::Stream stream);

  void add(const StreamFence& other);

  Result<bool> done() const;
  // Returns true when the work has finished or has failed, so that it no longer uses any memory.
  bool is_over() const;
  // Makes later work on the stream wait for the fence. Does not block the host.
  Result<void> block(int device, DeviceDriver::Stream stream) const;

 private:
  struct Record;
  std::vector<std::shared_ptr<const Record>> records_;
};

// Releases `memory` on the background thread when the fence is over.
void release_after(StreamFence fence, std::shared_ptr<const void> memory);

}  // namespace troupe
