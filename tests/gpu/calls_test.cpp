// What is asked of CUDA and NCCL, and in which order. The two get() below stand in for the library's own.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <semaphore>

#include "runtime/device/cuda/cuda_library.h"
#include "runtime/device/device_driver.h"
#include "runtime/group/cuda/nccl_library.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr std::size_t kBlock = 2 << 20;
std::string endings;  // read after `stream_gone`
std::binary_semaphore stream_gone{0}, may_abort{0};
std::atomic<bool> kernel_runs{false};
std::atomic<int> flushing{0};  // for so many more questions
std::size_t allocated = 0;

struct QuietMesh final : Mesh {
  Result<std::string> address() override { return std::string(); }
  bool connect(const std::vector<std::string>&) override { return true; }
  std::unique_ptr<Buffer> buffer(void*, std::size_t) override { return nullptr; }
  void set_deadline(std::int64_t) override {}
  void hurry(std::int64_t) override {}
  std::int64_t deadline() const override { return INT64_MAX; }
  void abort(const Error&) override {}
  bool failed() const override { return false; }
  std::optional<MeshFailure> failure() const override { return {}; }
  void close() override {}
} mesh;

std::unique_ptr<DataPath> connected() {
  endings.clear();
  auto path = std::move(*make_nccl_path(0, 1, Device::cuda(0), mesh));
  EXPECT_TRUE(path->connect({*path->address()}));
  return path;
}

TEST(CudaCalls, AHealthyCommunicatorIsFlushedAndDestroyed) {
  connected().reset();
  stream_gone.acquire();
  EXPECT_EQ(endings, "finalize destroy");
}

TEST(CudaCalls, AnAbortThatBlocksHoldsNobodyUp) {
  auto path = connected();
  kernel_runs = true;
  path->abort();
  Operation barrier{OpKind::barrier};
  EXPECT_FALSE(path->run({.operation = &barrier, .in_counts = {0}, .out_counts = {0}}));
  path.reset();
  may_abort.release();
  stream_gone.acquire();
  EXPECT_EQ(endings, "abort");
}

TEST(CudaCalls, OnlyWholeBlocksAreShared) {
  std::string why;
  static DeviceDriver* driver = cuda_device_driver(why);
  EXPECT_TRUE(driver->export_memory(0, *driver->allocate(0, kBlock + 1)));
  EXPECT_EQ(allocated, 2 * kBlock);
  EXPECT_FALSE(driver->export_memory(0, *driver->allocate(0, 4000)));
  EXPECT_EQ(allocated, 4000u);
}

}  // namespace

Result<const CudaLibrary*> CudaLibrary::get() {
  static const CudaLibrary fake{
      .set_device = [](int) { return cudaSuccess; },
      .get_device = [](int* device) { return *device = 0, cudaSuccess; },
      .device_count = [](int* count) { return *count = 1, cudaSuccess; },
      .allocate = [](void**, std::size_t bytes) { return allocated = bytes, cudaSuccess; },
      .stream_create = [](cudaStream_t*, unsigned) { return cudaSuccess; },
      .stream_destroy = [](cudaStream_t) { return stream_gone.release(), cudaSuccess; },
      .stream_query = [](cudaStream_t) { return kernel_runs ? cudaErrorNotReady : cudaSuccess; },
      .ipc_handle = [](cudaIpcMemHandle_t* handle, void*) { return *handle = {}, cudaSuccess; },
      .address_range = [](CUdeviceptr*, std::size_t* size,
                          CUdeviceptr) { return *size = allocated, CUDA_SUCCESS; }};
  return &fake;
}

Result<const NcclLibrary*> NcclLibrary::get() {
  static const NcclLibrary fake{
      .unique_id = [](ncclUniqueId* id) { return *id = {}, ncclSuccess; },
      .init_rank = [](ncclComm_t* made, int, ncclUniqueId, int,
                      ncclConfig_t*) { return *made = reinterpret_cast<ncclComm_t>(&mesh), ncclSuccess; },
      .finalize = [](ncclComm_t) { return endings += "finalize", flushing = 3, ncclInProgress; },
      .destroy = [](ncclComm_t) { return endings += flushing > 0 ? " too early" : " destroy", ncclSuccess; },
      .abort =
          [](ncclComm_t) {
            if (kernel_runs.exchange(false)) may_abort.acquire();
            endings += "abort";
            return ncclSuccess;
          },
      .async_error =
          [](ncclComm_t, ncclResult_t* state) {
            return *state = --flushing > 0 ? ncclInProgress : ncclSuccess, ncclSuccess;
          }};
  return &fake;
}

}  // namespace troupe
