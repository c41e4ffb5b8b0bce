// A fixture for tests of the CUDA driver on the GPU emulator.
#pragma once

#include <gtest/gtest.h>

#include "runtime/device/background.h"
#include "runtime/device/device_driver.h"
#include "tests/gpu/emulated.h"

namespace troupe::test {

class EmulatedGpus : public testing::Test {
 protected:
  void SetUp() override {
    SKIP_WITHOUT_EMULATOR();
    emulator().set_memory_per_gpu(1 << 30);
    wait_for_background(std::chrono::seconds(60));
    before_ = emulator().counters();
  }

  static DeviceDriver& driver() { return *device_driver(); }
  // How much a counter has changed during this test, once the background thread has caught up.
  std::int64_t change_of(std::int64_t gpu_emulator::Counters::* counter) const {
    wait_for_background(std::chrono::seconds(60));
    return emulator().counters().*counter - before_.*counter;
  }

 private:
  gpu_emulator::Counters before_;
};

using gpu_emulator::Call;
using gpu_emulator::Counters;

}  // namespace troupe::test
