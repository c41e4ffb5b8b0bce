// NVML for two GPUs that are none, of 16 GiB: the first does nothing, the second is busy.
extern "C" {

int nvmlInit_v2() { return 0; }

int nvmlDeviceGetHandleByIndex_v2(unsigned index, const unsigned** device) {
  static const unsigned percents[] = {0, 85};
  *device = percents + index % 2;
  return 0;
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
