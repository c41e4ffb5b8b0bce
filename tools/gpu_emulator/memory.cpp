#include "tools/gpu_emulator/memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>

#include "tools/gpu_emulator/context.h"
#include "tools/gpu_emulator/machine.h"

namespace gpu_emulator {
namespace {

constexpr int kDeviceShift = 52;
constexpr std::uintptr_t kUncheckedBit = std::uintptr_t{1} << 51;  // Set by as_device_pointer().
constexpr std::uintptr_t kAddressMask = kUncheckedBit - 1;
// CUDA Programming Guide, "Interprocess Communication": small allocations are parts of a larger block, and
// allocations that are shared should have a size that is aligned to 2 MiB.
constexpr std::size_t kBlockBytes = 2 << 20;
constexpr int kGarbage = 0xcd;

std::uintptr_t bits_of(const void* pointer) { return reinterpret_cast<std::uintptr_t>(pointer); }
std::byte* pointer_of(std::uintptr_t bits) {
  return reinterpret_cast<std::byte*>(bits);  // NOLINT(performance-no-int-to-ptr)
}
std::byte* tagged(int device, void* host) {
  return pointer_of(bits_of(host) | static_cast<std::uintptr_t>(device + 1) << kDeviceShift);
}

struct Allocation {
  Allocation() = default;
  Allocation(const Allocation&) = delete;
  ~Allocation() {
    if (is_mapped)
      ::munmap(host, size);
    else
      std::free(host);
    if (fd >= 0) ::close(fd);
  }

  std::byte* host = nullptr;
  std::size_t size = 0;
  int fd = -1;
  bool is_mapped = false, is_imported = false, is_exported = false;
};

struct Tables {
  std::mutex mutex;
  std::map<const std::byte*, std::shared_ptr<Allocation>> device;  // by device pointer
  std::map<const std::byte*, std::size_t> pinned;

  auto containing(const void* pointer) {
    auto* address = static_cast<const std::byte*>(pointer);
    auto after = device.upper_bound(address);
    if (after == device.begin()) return device.end();
    --after;
    return address < after->first + after->second->size ? after : device.end();
  }
};

Tables& tables() {
  static auto* all = new Tables;
  return *all;
}

// Tests look for this name in /proc to find leaks.
std::string memory_file_name() {
  const char* directory = std::getenv("TROUPE_EMULATOR_DIRECTORY");
  return (std::string("gpu-emulator:") + (directory != nullptr ? directory : "")).substr(0, 200);
}

bool map_blocks(int fd, Allocation& allocation) {
  std::size_t reserved_bytes = allocation.size + kBlockBytes;
  void* reserved =
      ::mmap(nullptr, reserved_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (reserved == MAP_FAILED) return false;
  std::size_t before = -bits_of(reserved) % kBlockBytes;
  std::byte* begin = static_cast<std::byte*>(reserved) + before;
  if (::mmap(begin, allocation.size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) == MAP_FAILED) {
    ::munmap(reserved, reserved_bytes);
    return false;
  }
  auto page = static_cast<std::size_t>(::getpagesize());
  std::size_t used = (allocation.size + page - 1) / page * page;
  if (before != 0) ::munmap(reserved, before);
  ::munmap(begin + used, kBlockBytes - before);
  allocation.host = begin;
  allocation.is_mapped = true;
  return true;
}

std::shared_ptr<Allocation> remove(void* pointer, bool is_imported) {
  std::lock_guard lock(tables().mutex);
  auto found = tables().device.find(static_cast<std::byte*>(pointer));
  if (found == tables().device.end() || found->second->is_imported != is_imported) return nullptr;
  return tables().device.extract(found).mapped();
}

std::atomic<std::uint64_t>& allocated_on(int device) {
  return own_usage().allocated[static_cast<std::size_t>(card_of(device))];
}

}  // namespace

int device_of(const void* pointer) { return static_cast<int>(bits_of(pointer) >> kDeviceShift & 15) - 1; }

void* as_device_pointer(int device, void* host) {
  return pointer_of(bits_of(tagged(device, host)) | kUncheckedBit);
}

// CUDA Runtime API, cudaMalloc: the memory is not cleared.
cudaError_t allocate(int device, std::size_t bytes, void*& pointer) {
  pointer = nullptr;
  ++counters().allocation_calls;
  if (bytes == 0) return cudaSuccess;
  std::lock_guard lock(tables().mutex);
  std::uint64_t total = memory_per_gpu();
  if (should_fail(Call::allocate) || bytes > total || memory_in_use(card_of(device), true) > total - bytes)
    return cudaErrorMemoryAllocation;
  auto allocation = std::make_shared<Allocation>();
  allocation->size = bytes;
  if (bytes < kBlockBytes / 2) {
    allocation->host = static_cast<std::byte*>(std::malloc(bytes));
  } else {
    allocation->fd = ::memfd_create(memory_file_name().c_str(), MFD_CLOEXEC);
    if (allocation->fd < 0 || ::ftruncate(allocation->fd, static_cast<off_t>(bytes)) != 0 ||
        !map_blocks(allocation->fd, *allocation))
      return cudaErrorMemoryAllocation;
  }
  std::memset(allocation->host, kGarbage, std::min<std::size_t>(bytes, 64 << 10));
  allocated_on(device) += bytes;
  ++counters().allocations;
  pointer = tagged(device, allocation->host);
  tables().device.emplace(static_cast<std::byte*>(pointer), std::move(allocation));
  return cudaSuccess;
}

// CUDA Runtime API, cudaIpcOpenMemHandle: freeing exported memory before the importer has closed it is
// undefined.
cudaError_t release(void* pointer) {
  ++counters().free_calls;
  auto allocation = remove(pointer, false);
  if (!allocation) {
    report_violation("cudaFree of a pointer that cudaMalloc did not return");
    return cudaErrorInvalidValue;
  }
  if (allocation->is_exported) {
    // The hole reads as zeros.
    ::fallocate(allocation->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                static_cast<off_t>(allocation->size));
  }
  allocated_on(device_of(pointer)) -= allocation->size;
  --counters().allocations;
  return cudaSuccess;
}

bool find_allocation(const void* pointer, void*& begin, std::size_t& size) {
  std::lock_guard lock(tables().mutex);
  auto found = tables().containing(pointer);
  if (found == tables().device.end()) return false;
  begin = const_cast<std::byte*>(found->first);
  size = found->second->size;
  return true;
}

std::shared_ptr<std::byte> access(const void* pointer, std::size_t bytes, const std::string& user) {
  std::byte* host = pointer_of(bits_of(pointer) & kAddressMask);
  if ((bits_of(pointer) & kUncheckedBit) != 0) return {std::shared_ptr<void>(), host};
  {
    std::lock_guard lock(tables().mutex);
    auto found = tables().containing(pointer);
    if (found != tables().device.end() && host + bytes <= found->second->host + found->second->size)
      return {found->second, host};
  }
  report_violation(user + " accesses " + std::to_string(bytes) +
                   " bytes that are not device memory, are out of bounds, or were freed or unmapped");
  return nullptr;
}

cudaError_t allocate_pinned(std::size_t bytes, void*& pointer) {
  ++counters().allocation_calls;
  pointer = should_fail(Call::allocate_host) ? nullptr : std::malloc(bytes);
  if (pointer == nullptr) return cudaErrorMemoryAllocation;
  std::lock_guard lock(tables().mutex);
  tables().pinned.emplace(static_cast<std::byte*>(pointer), bytes);
  ++counters().host_allocations;
  return cudaSuccess;
}

cudaError_t release_pinned(void* pointer) {
  ++counters().free_calls;
  std::lock_guard lock(tables().mutex);
  if (tables().pinned.erase(static_cast<std::byte*>(pointer)) == 0) return cudaErrorInvalidValue;
  std::free(pointer);
  --counters().host_allocations;
  return cudaSuccess;
}

bool is_pinned(const void* pointer) {
  auto* address = static_cast<const std::byte*>(pointer);
  std::lock_guard lock(tables().mutex);
  auto after = tables().pinned.upper_bound(address);
  return after != tables().pinned.begin() && address < std::prev(after)->first + std::prev(after)->second;
}

IpcHandle IpcHandle::of(int fd, int card) {
  struct stat status{};
  ::fstat(fd, &status);
  auto number = [](auto value) { return static_cast<std::uint64_t>(value); };
  return {host_id(), number(::getpid()), number(fd), status.st_ino, number(status.st_size), number(card)};
}

int IpcHandle::open() const {
  if (host != host_id() || pid == static_cast<std::uint64_t>(::getpid())) return -1;
  std::string path = "/proc/" + std::to_string(pid) + "/fd/" + std::to_string(fd);
  struct stat status{};
  auto is_same_file = [&] {
    return status.st_ino == inode && static_cast<std::uint64_t>(status.st_size) == size;
  };
  if (::stat(path.c_str(), &status) != 0 || !is_same_file()) return -1;
  int opened = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  if (opened < 0 || (::fstat(opened, &status) == 0 && is_same_file())) return opened;
  ::close(opened);
  return -1;
}

// CUDA Runtime API, cudaIpcGetMemHandle: it takes the base of an allocation of cudaMalloc.
cudaError_t export_memory(void* pointer, IpcHandle& handle) {
  if (should_fail(Call::export_memory)) return cudaErrorInvalidValue;
  std::lock_guard lock(tables().mutex);
  auto found = tables().device.find(static_cast<std::byte*>(pointer));
  if (found == tables().device.end() || found->second->is_imported) return cudaErrorInvalidValue;
  if (found->second->size % kBlockBytes != 0) {
    report_violation("cudaIpcGetMemHandle exposes the other allocations of a 2 MiB block");
    return cudaErrorInvalidValue;
  }
  found->second->is_exported = true;
  handle = IpcHandle::of(found->second->fd, card_of(device_of(pointer)));
  return cudaSuccess;
}

// Mapping the memory of another GPU depends on peer access, so it is always refused.
cudaError_t import_memory(int device, const IpcHandle& handle, void*& pointer) {
  if (handle.card != static_cast<std::uint64_t>(card_of(device))) return cudaErrorPeerAccessUnsupported;
  int fd = handle.open();
  if (fd < 0) return cudaErrorInvalidResourceHandle;
  auto allocation = std::make_shared<Allocation>();
  allocation->size = handle.size;
  allocation->is_imported = true;
  bool is_mapped = map_blocks(fd, *allocation);
  ::close(fd);
  if (!is_mapped) return cudaErrorMapBufferObjectFailed;
  ++counters().mappings;
  ++counters().handles_opened;
  pointer = tagged(device, allocation->host);
  std::lock_guard lock(tables().mutex);
  tables().device.emplace(static_cast<std::byte*>(pointer), std::move(allocation));
  return cudaSuccess;
}

// The documentation of cudaIpcCloseMemHandle does not promise that it waits for kernels, so it does not.
cudaError_t close_import(void* pointer) {
  if (!remove(pointer, true)) return cudaErrorInvalidValue;
  --counters().mappings;
  return cudaSuccess;
}

}  // namespace gpu_emulator
