#include "libtorch.h"

#include <dlfcn.h>
#include <torch/version.h>
#include <troupe/errors.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <optional>

#include "core/programs/python_interpreters.h"
#include "runtime/device/library_search.h"

namespace troupe::trainer {
namespace {

std::string required_release() { return TorchInstallation{.version = TORCH_VERSION}.release(); }

// A build with CUDA is preferred to an earlier one without.
TorchInstallation search() {
  std::optional<TorchInstallation> without_cuda;
  std::string problems;
  for (const std::string& python : python_interpreters()) {
    TorchInstallation torch = find_torch(python);
    if (torch.problem.empty() && torch.release() != required_release())
      torch.problem = python + " has PyTorch " + torch.version;
    if (!torch.problem.empty())
      problems += (problems.empty() ? "" : ", and ") + torch.problem;
    else if (!torch.cuda_version.empty())
      return torch;
    else if (!without_cuda)
      without_cuda = torch;
  }
  return without_cuda.value_or(
      TorchInstallation{.problem = problems.empty() ? "python3 is not in the PATH" : problems});
}

const TorchInstallation& installation() {
  static const TorchInstallation found = search();
  return found;
}

[[noreturn]] void fail(const std::string& message) {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  throw_failure(Error(ErrorKind::not_found, "on " + std::string(host.data()) + ", " + message));
}

}  // namespace

void select_python() {
  // A worker has inherited the driver's choice, which its node may lack.
  bool is_worker = std::getenv(kNodePythonVariable) != nullptr;
  if (installation().problem.empty())
    ::setenv("TROUPE_PYTHON", installation().python.c_str(), is_worker ? 1 : 0);
}

const TorchInstallation& require_torch() {
  if (!installation().problem.empty())
    fail("the trainer needs PyTorch " + required_release() + ", but " + installation().problem +
         "; run `pip install torch==" + required_release() +
         "` in Troupe's Python environment on that machine, or build a trainer for another version with "
         "tools/install-trainer --python PYTHON");
  return installation();
}

void require_torch_for_gpus() {
  const TorchInstallation& torch = require_torch();
  if (torch.cuda_version.empty())
    fail("the rank would use a GPU, but PyTorch " + torch.version + " in " + torch.directory +
         " was built without CUDA; install a build with CUDA, or set parallel.gpus to 0");
  if (std::string mismatch = driver_mismatch(torch, cuda_version_of_driver()); !mismatch.empty())
    fail(mismatch + "; upgrade the driver, install a build of PyTorch for it, or set parallel.gpus to 0");
}

void load_libtorch() {
  const TorchInstallation& torch = require_torch();
  if (::dlopen(torch.libtorch().c_str(), RTLD_NOW | RTLD_GLOBAL) == nullptr)
    fail("PyTorch " + torch.version + " in " + torch.directory + " cannot be loaded: " + ::dlerror() +
         "; reinstall it with its dependencies");
  preload_nvrtc_builtins();
}

}  // namespace troupe::trainer
