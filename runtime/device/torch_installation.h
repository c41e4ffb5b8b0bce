// Finds PyTorch in the Python environments of this machine, and judges whether it can use the GPUs.
// Thread-safe. The functions that start an interpreter block for at most 20 s for each.
#pragma once

#include <string>
#include <vector>

namespace troupe {

struct TorchInstallation {
  std::string python;
  std::string problem;  // Why this interpreter has no PyTorch. The other fields are then empty.
  std::string directory;
  std::string version;       // For example, "2.16.0+cu132".
  std::string cuda_version;  // For example, "13.2". It is empty for a build without CUDA.

  std::string libtorch() const { return directory + "/lib/libtorch.so"; }
  // Returns the version without its suffix.
  std::string release() const;
};

// Asks an interpreter, without importing PyTorch.
TorchInstallation find_torch(const std::string& python);
// Returns the first installation among python_interpreters(). Without one, `problem` has the reasons.
TorchInstallation find_torch();

// Loads libtorch in another process. Returns the loader's message, which is empty on success.
std::string try_loading_libtorch(const TorchInstallation& torch);

// Returns the newest CUDA version that the NVIDIA driver supports, such as 12040, or 0 without a driver.
int cuda_version_of_driver();
// Returns, for example, "driver 580 or later" for CUDA 13. Pure.
std::string driver_for_cuda(int major);
// Returns an empty string unless the driver is too old for this build of PyTorch. Pure.
std::string driver_mismatch(const TorchInstallation& torch, int driver_version);

}  // namespace troupe
