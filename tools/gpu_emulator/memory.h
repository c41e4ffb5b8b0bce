// Device memory and pinned host memory. A device pointer is the address of its contents with the device's
// number in the upper bits, which makes it invalid for the host. Thread-safe.
#pragma once

#include <cuda_runtime_api.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace gpu_emulator {

// Returns -1 for host memory.
int device_of(const void* pointer);
void* as_device_pointer(int device, void* host);

cudaError_t allocate(int device, std::size_t bytes, void*& pointer);
cudaError_t release(void* pointer);
// Returns false if the pointer is in no allocation.
bool find_allocation(const void* pointer, void*& begin, std::size_t& size);

// The contents of [pointer, pointer + bytes), which stay mapped while the result exists. Reports a violation
// and returns null if that is not one piece of device memory. `user` is named in the report.
std::shared_ptr<std::byte> access(const void* pointer, std::size_t bytes, const std::string& user);

cudaError_t allocate_pinned(std::size_t bytes, void*& pointer);
cudaError_t release_pinned(void* pointer);
bool is_pinned(const void* pointer);

// The contents of cudaIpcMemHandle_t and cudaIpcEventHandle_t: a memory file of another process.
struct IpcHandle {
  std::uint64_t host, pid, fd, inode, size, card;

  static IpcHandle of(int fd, int card);
  // Returns -1 if the handle is of this process or another host, or if its file is gone.
  int open() const;
};
static_assert(sizeof(IpcHandle) <= CUDA_IPC_HANDLE_SIZE);

cudaError_t export_memory(void* pointer, IpcHandle& handle);
cudaError_t import_memory(int device, const IpcHandle& handle, void*& pointer);
cudaError_t close_import(void* pointer);

}  // namespace gpu_emulator
