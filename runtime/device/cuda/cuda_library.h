// The functions of CUDA that are used here, found in libraries that are opened once a process: the runtime,
// and of the driver's library what the runtime lacks. Included by runtime/device/cuda, runtime/group/cuda and
// tests/gpu only. Any thread.
#pragma once

#include <cuda.h>
#include <cuda_runtime_api.h>

#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

struct CudaLibrary {
  decltype(&::cudaSetDevice) set_device;
  decltype(&::cudaGetDevice) get_device;
  decltype(&::cudaGetDeviceCount) device_count;
  decltype(&::cudaDeviceCanAccessPeer) can_access_peer;
  decltype(&::cudaRuntimeGetVersion) runtime_version;
  decltype(&::cudaMemGetInfo) memory_info;
  cudaError_t (*allocate)(void**, std::size_t);
  decltype(&::cudaFree) release;
  cudaError_t (*allocate_host)(void**, std::size_t, unsigned);
  decltype(&::cudaFreeHost) release_host;
  decltype(&::cudaStreamCreateWithFlags) stream_create;
  decltype(&::cudaStreamDestroy) stream_destroy;
  decltype(&::cudaStreamQuery) stream_query;
  cudaError_t (*stream_wait)(cudaStream_t, cudaEvent_t, unsigned);
  cudaError_t (*event_create)(cudaEvent_t*, unsigned);
  decltype(&::cudaEventDestroy) event_destroy;
  decltype(&::cudaEventRecord) event_record;
  decltype(&::cudaEventQuery) event_query;
  cudaError_t (*copy)(void*, const void*, std::size_t, cudaMemcpyKind, cudaStream_t);
  decltype(&::cudaMemcpy2DAsync) copy_2d;
  decltype(&::cudaIpcGetMemHandle) ipc_handle;
  decltype(&::cudaIpcOpenMemHandle) ipc_open;
  decltype(&::cudaIpcCloseMemHandle) ipc_close;
  decltype(&::cudaIpcGetEventHandle) ipc_event_handle;
  decltype(&::cudaIpcOpenEventHandle) ipc_open_event;
  decltype(&::cudaGetLastError) last_error;
  decltype(&::cudaGetErrorString) error_text;
  // Functions of the driver's library. They replace cudaGetDeviceProperties, whose result has a different
  // layout in each major version.
  decltype(&::cuMemGetAddressRange) address_range;
  CUresult (*driver_version)(int*);
  CUresult (*get_handle)(CUdevice*, int);
  CUresult (*device_uuid)(CUuuid*, CUdevice);
  CUresult (*device_name)(char*, int, CUdevice);
  CUresult (*device_memory)(std::size_t*, CUdevice);

  std::string runtime_path;

  // The error, kind infeasible, names the library or function that is missing, or the version that differs.
  static Result<const CudaLibrary*> get();
};

// Formats a CUDA version such as 12040 as "12.4".
std::string cuda_version_text(int version);

// Opens libraries and finds functions in them; keeps the first problem.
class LibraryLoader {
 public:
  // Returns the first candidate that can be loaded, or null. `load_error` then has the loader's message.
  void* open(const std::vector<std::string>& candidates);
  template <class F>
  void find(void* library, const char* name, F& function) {
    function = reinterpret_cast<F>(address(library, name));
  }
  std::string problem, load_error;

 private:
  void* address(void* library, const char* name);
};

}  // namespace troupe
