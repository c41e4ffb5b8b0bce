// A fake NVML with two GPUs of 16 GiB: the first is idle, and the second is busy. It reports their number
// only if FAKE_NVML_CARDS is set. If that is "cut", the second GPU has two MIG instances.
#include <cstdio>
#include <cstdlib>
#include <string_view>

extern "C" {

int nvmlInit_v2() { return 0; }

int nvmlDeviceGetHandleByIndex_v2(unsigned index, const unsigned** device) {
  static const unsigned percents[] = {0, 85};
  *device = percents + index % 2;
  return 0;
}

int nvmlDeviceGetCount_v2(unsigned* count) {
  if (std::getenv("FAKE_NVML_CARDS") == nullptr) return 1;
  *count = 2;
  return 0;
}

int nvmlDeviceGetUUID(const unsigned* device, char* text, unsigned size) {
  std::snprintf(text, size, "%s-%u-f", *device > 100 ? "MIG" : "GPU", *device);
  return 0;
}

int nvmlDeviceGetMigMode(const unsigned* device, unsigned* mode, unsigned* /*pending*/) {
  const char* cards = std::getenv("FAKE_NVML_CARDS");
  *mode = *device != 0 && cards != nullptr && std::string_view(cards) == "cut";
  return 0;
}

int nvmlDeviceGetMaxMigDeviceCount(const unsigned* /*device*/, unsigned* count) {
  *count = 3;
  return 0;
}

int nvmlDeviceGetMigDeviceHandleByIndex(const unsigned* /*device*/, unsigned index,
                                        const unsigned** instance) {
  static const unsigned instances[] = {101, 0, 102};
  *instance = instances + index;
  return **instance == 0;
}

int nvmlDeviceGetUtilizationRates(const unsigned* device, unsigned* rates) {
  rates[0] = *device;
  return 0;
}

int nvmlDeviceGetMemoryInfo(const unsigned* /*device*/, unsigned long long* memory) {
  memory[0] = 16ULL << 30;
  memory[2] = 2ULL << 30;
  return 0;
}
}
