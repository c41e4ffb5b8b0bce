#include "runtime/device/cuda/cuda_library.h"

#include <dlfcn.h>
#include <fmt/core.h>

#include <algorithm>

#include "core/base/log.h"
#include "runtime/device/library_search.h"
#include "runtime/device/torch_installation.h"

namespace troupe {
namespace {

// The functions that are used here have the same binary interface in all of these major versions.
constexpr int kOldestRuntime = std::min(12, CUDART_VERSION / 1000);
constexpr int kNewestRuntime = std::max(13, CUDART_VERSION / 1000);

Error cuda_unusable(std::string message) { return Error(ErrorKind::infeasible, std::move(message)); }

// Returns the newest CUDA version that the driver supports.
Result<int> load_driver(CudaLibrary& l) {
  LibraryLoader load;
  void* driver = load.open({"libcuda.so.1"});
  if (driver == nullptr)
    return cuda_unusable(fmt::format(
        "the NVIDIA driver was not found ({}); install it, or start the container with access to GPUs",
        load.load_error));
  load.find(driver, "cuMemGetAddressRange_v2", l.address_range);
  load.find(driver, "cuDriverGetVersion", l.driver_version);
  load.find(driver, "cuDeviceGet", l.get_handle);
  load.find(driver, "cuDeviceGetUuid_v2", l.device_uuid);
  load.find(driver, "cuDeviceGetName", l.device_name);
  load.find(driver, "cuDeviceTotalMem_v2", l.device_memory);
  if (!load.problem.empty())
    return cuda_unusable(fmt::format("the NVIDIA driver is too old: {}; upgrade it", load.problem));
  int version = 0;
  if (CUresult error = l.driver_version(&version); error != CUDA_SUCCESS)
    return cuda_unusable(
        fmt::format("{} is not a working NVIDIA driver (error {}); if it is the toolkit's stub, remove its "
                    "directory from "
                    "LD_LIBRARY_PATH",
                    library_of(reinterpret_cast<void*>(l.driver_version)), static_cast<int>(error)));
  if (version / 1000 < kOldestRuntime)
    return cuda_unusable(fmt::format(
        "the NVIDIA driver supports CUDA {}, but CUDA {} or later is required; upgrade the driver",
        cuda_version_text(version), kOldestRuntime));
  return version;
}

// A runtime that the process has already loaded, for example with libtorch, is preferred.
Result<void*> open_runtime(int driver_version) {
  std::vector<std::string> candidates = loaded_copies("libcudart");
  int newest = std::min(driver_version / 1000, kNewestRuntime);
  std::string names;
  for (int major = newest; major >= kOldestRuntime; --major) {
    std::string file = fmt::format("libcudart.so.{}", major);
    names += (names.empty() ? "" : " or ") + file;
    for (std::string& candidate : library_candidates(file)) candidates.push_back(std::move(candidate));
  }
  LibraryLoader load;
  if (void* runtime = load.open(candidates)) return runtime;
  for (int major = newest + 1; major <= kNewestRuntime; ++major) {
    for (const std::string& path : library_candidates(fmt::format("libcudart.so.{}", major))) {
      if (!path.starts_with('/')) continue;
      return cuda_unusable(fmt::format(
          "the NVIDIA driver is too old for the installed CUDA runtime: {} needs {}, but this driver "
          "supports "
          "only CUDA {}; upgrade the driver, or install the runtime or a build of PyTorch for CUDA {}",
          path, driver_for_cuda(major), cuda_version_text(driver_version), newest));
    }
  }
  return cuda_unusable(fmt::format(
      "no CUDA runtime for a driver that supports CUDA {} was found: {} is not in {}; install the CUDA {} "
      "runtime or PyTorch, or add the library's directory to LD_LIBRARY_PATH",
      cuda_version_text(driver_version), names, kLibraryLocations, newest));
}

Result<CudaLibrary> load() {
  CudaLibrary l{};
  auto driver_version = load_driver(l);
  if (!driver_version) return driver_version.error();
  auto runtime = open_runtime(*driver_version);
  if (!runtime) return runtime.error();
  void* cuda = *runtime;
  LibraryLoader load;
  load.find(cuda, "cudaSetDevice", l.set_device);
  load.find(cuda, "cudaGetDevice", l.get_device);
  load.find(cuda, "cudaGetDeviceCount", l.device_count);
  load.find(cuda, "cudaDeviceCanAccessPeer", l.can_access_peer);
  load.find(cuda, "cudaRuntimeGetVersion", l.runtime_version);
  load.find(cuda, "cudaMemGetInfo", l.memory_info);
  load.find(cuda, "cudaMalloc", l.allocate);
  load.find(cuda, "cudaFree", l.release);
  load.find(cuda, "cudaHostAlloc", l.allocate_host);
  load.find(cuda, "cudaFreeHost", l.release_host);
  load.find(cuda, "cudaStreamCreateWithFlags", l.stream_create);
  load.find(cuda, "cudaStreamDestroy", l.stream_destroy);
  load.find(cuda, "cudaStreamQuery", l.stream_query);
  load.find(cuda, "cudaStreamWaitEvent", l.stream_wait);
  load.find(cuda, "cudaEventCreateWithFlags", l.event_create);
  load.find(cuda, "cudaEventDestroy", l.event_destroy);
  load.find(cuda, "cudaEventRecord", l.event_record);
  load.find(cuda, "cudaEventQuery", l.event_query);
  load.find(cuda, "cudaMemcpyAsync", l.copy);
  load.find(cuda, "cudaMemcpy2DAsync", l.copy_2d);
  load.find(cuda, "cudaIpcGetMemHandle", l.ipc_handle);
  load.find(cuda, "cudaIpcOpenMemHandle", l.ipc_open);
  load.find(cuda, "cudaIpcCloseMemHandle", l.ipc_close);
  load.find(cuda, "cudaIpcGetEventHandle", l.ipc_event_handle);
  load.find(cuda, "cudaIpcOpenEventHandle", l.ipc_open_event);
  load.find(cuda, "cudaGetLastError", l.last_error);
  load.find(cuda, "cudaGetErrorString", l.error_text);
  l.runtime_path = library_of(reinterpret_cast<void*>(l.set_device));
  if (!load.problem.empty())
    return cuda_unusable(fmt::format("the CUDA runtime {} cannot be used: {}", l.runtime_path, load.problem));
  int version = 0;
  // Without a working driver this call fails, and cudaGetDeviceCount reports the reason later.
  bool is_known = l.runtime_version(&version) == cudaSuccess;
  if (is_known && (version / 1000 < kOldestRuntime || version / 1000 > kNewestRuntime))
    return cuda_unusable(fmt::format("{} is the runtime of CUDA {}, but CUDA {} to {} is required",
                                     l.runtime_path, cuda_version_text(version), kOldestRuntime,
                                     kNewestRuntime));
  return l;
}

}  // namespace

std::string cuda_version_text(int version) {
  return fmt::format("{}.{}", version / 1000, version % 1000 / 10);
}

void* LibraryLoader::open(const std::vector<std::string>& candidates) {
  for (const std::string& candidate : candidates) {
    if (void* library = ::dlopen(candidate.c_str(), RTLD_NOW | RTLD_LOCAL)) return library;
    load_error = ::dlerror();
    if (!load_error.starts_with(candidate + ": cannot open shared object file"))
      log(Level::warning, "a GPU library cannot be loaded and is skipped: " + load_error);
  }
  return nullptr;
}

void* LibraryLoader::address(void* library, const char* name) {
  void* found = library == nullptr ? nullptr : ::dlsym(library, name);
  if (found == nullptr && problem.empty()) problem = std::string(name) + " is not in the library";
  return found;
}

Result<const CudaLibrary*> CudaLibrary::get() {
  static const auto* library = new Result<CudaLibrary>(load());  // Background threads use it during exit.
  if (!*library) return library->error();
  return &**library;
}

}  // namespace troupe
