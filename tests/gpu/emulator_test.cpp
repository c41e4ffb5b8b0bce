// The emulator enforces its rules. Other tests rely on that to find misuse in Troupe.
#include <cuda.h>
#include <cuda_runtime_api.h>
#include <gtest/gtest.h>
#include <nccl.h>

#include <array>
#include <atomic>
#include <thread>

#include "tools/gpu_emulator/control.h"

extern "C" {
int nvmlInit_v2();
int nvmlDeviceGetHandleByIndex_v2(unsigned index, void** device);
int nvmlDeviceGetMemoryInfo(void* device, unsigned long long* total_free_used);
int nvmlEventSetCreate(void** set);
int nvmlEventSetFree(void* set);
int nvmlDeviceRegisterEvents(void* device, unsigned long long types, void* set);
int nvmlEventSetWait_v2(void* set, unsigned long long* event, unsigned timeout_ms);
}

namespace gpu_emulator {
namespace {

Control& control() { return *find_control(); }

class Emulator : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    ::setenv("TROUPE_EMULATOR_GPUS", "4", 1);
    ::setenv("NCCL_SOCKET_IFNAME", "=lo", 1);
    ::unsetenv("CUDA_VISIBLE_DEVICES");
    control().collect_violations();
  }
  void TearDown() override { EXPECT_EQ(control().take_violations(), std::vector<std::string>()); }

  static float* allocate(int device, std::size_t count = 8) {
    void* memory = nullptr;
    EXPECT_EQ(cudaSetDevice(device), cudaSuccess);
    EXPECT_EQ(cudaMalloc(&memory, count * sizeof(float)), cudaSuccess);
    return static_cast<float*>(memory);
  }
  static cudaStream_t new_stream(unsigned flags = cudaStreamNonBlocking) {
    cudaStream_t stream = nullptr;
    EXPECT_EQ(cudaStreamCreateWithFlags(&stream, flags), cudaSuccess);
    return stream;
  }
  void block(int device, cudaStream_t stream) {
    control().launch_blocked(device, stream, blocked_.emplace_back().get_future());
  }
  void release() { blocked_.clear(); }
  static void expect_violation(const std::string& text) {
    std::vector<std::string> violations;
    while (violations.empty()) violations = control().take_violations();
    EXPECT_NE(violations[0].find(text), std::string::npos) << violations[0];
  }

  static ncclResult_t settle(ncclComm_t communicator) {
    ncclResult_t state = ncclInProgress;
    while (state == ncclInProgress) ncclCommGetAsyncError(communicator, &state);
    return state;
  }
  // Non-blocking communicators on the first two GPUs.
  static std::array<ncclComm_t, 2> connect_pair() {
    ncclUniqueId id;
    EXPECT_EQ(ncclGetUniqueId(&id), ncclSuccess);
    ncclConfig_t config = NCCL_CONFIG_INITIALIZER;
    config.blocking = 0;
    std::array<ncclComm_t, 2> pair{};
    for (int rank : {0, 1}) {
      cudaSetDevice(rank);
      EXPECT_EQ(ncclCommInitRankConfig(&pair.at(rank), 2, id, rank, &config), ncclInProgress);
    }
    for (ncclComm_t communicator : pair) EXPECT_EQ(settle(communicator), ncclSuccess);
    return pair;
  }
  static void broadcast(ncclComm_t communicator, float* data, std::size_t count = 8) {
    ncclBroadcast(data, data, count, ncclFloat32, 0, communicator, nullptr);
    settle(communicator);
  }
  static void abort_all(std::initializer_list<ncclComm_t> communicators) {
    for (ncclComm_t communicator : communicators) EXPECT_EQ(ncclCommAbort(communicator), ncclSuccess);
  }

 private:
  std::vector<std::promise<void>> blocked_;  // Each one is ready when it is destroyed.
};

TEST_F(Emulator, TheHostCannotTouchDeviceMemory) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(*static_cast<volatile float*>(allocate(0)) = 1, "");
}

TEST_F(Emulator, MemoryHasBoundsAndBelongsToOneDevice) {
  float* memory = allocate(0);
  EXPECT_NE(control().access(0, memory, 32), nullptr);
  EXPECT_EQ(control().access(0, memory + 1, 32), nullptr);
  expect_violation("out of bounds");
  EXPECT_EQ(control().access(1, memory, 32), nullptr);
  expect_violation("not on its GPU");
  EXPECT_EQ(cudaFree(memory), cudaSuccess);
  EXPECT_EQ(control().access(0, memory, 4), nullptr);
  expect_violation("freed");
}

TEST_F(Emulator, ANewThreadHasNoContext) {
  auto pointer = reinterpret_cast<CUdeviceptr>(allocate(0));
  std::thread([pointer] {
    CUdeviceptr begin = 0;
    std::size_t size = 0;
    int device = -1;
    EXPECT_EQ(cudaGetDevice(&device), cudaSuccess);
    EXPECT_EQ(cuMemGetAddressRange(&begin, &size, pointer), CUDA_ERROR_INVALID_CONTEXT);
    EXPECT_EQ(cudaSetDevice(0), cudaSuccess);
    EXPECT_EQ(cuMemGetAddressRange(&begin, &size, pointer + 4), CUDA_SUCCESS);
    EXPECT_EQ(begin, pointer);
  }).join();
}

TEST_F(Emulator, OnlyBlockingStreamsWaitForTheDefaultStream) {
  cudaSetDevice(0);
  cudaStream_t blocking = new_stream(cudaStreamDefault);
  block(0, nullptr);
  control().launch(0, blocking, [] {});
  EXPECT_EQ(cudaStreamSynchronize(new_stream()), cudaSuccess);
  EXPECT_EQ(cudaStreamQuery(blocking), cudaErrorNotReady);
  release();
  EXPECT_EQ(cudaStreamSynchronize(blocking), cudaSuccess);
}

TEST_F(Emulator, AWaitUsesTheEventsStateAtTheTimeOfTheCall) {
  cudaSetDevice(0);
  cudaStream_t producer = new_stream();
  cudaStream_t consumer = new_stream();
  cudaStream_t idle = new_stream();
  cudaEvent_t event = nullptr;
  cudaEventCreateWithFlags(&event, cudaEventDisableTiming);
  block(0, producer);
  cudaEventRecord(event, producer);
  EXPECT_EQ(cudaEventQuery(event), cudaErrorNotReady);
  cudaStreamWaitEvent(consumer, event, 0);
  cudaEventRecord(event, idle);
  cudaStreamSynchronize(idle);
  EXPECT_EQ(cudaEventQuery(event), cudaSuccess);
  EXPECT_EQ(cudaStreamQuery(consumer), cudaErrorNotReady);
  release();
}

TEST_F(Emulator, FreeWaitsForTheDevice) {
  float* memory = allocate(0);
  std::atomic<bool> has_run = false;
  control().launch(0, new_stream(), [&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    has_run = true;
  });
  cudaFree(memory);
  EXPECT_TRUE(has_run);
}

TEST_F(Emulator, AnXidErrorIsStickyAndReportedByNvml) {
  allocate(3, 1000);
  void* device = nullptr;
  void* events = nullptr;
  ASSERT_EQ(nvmlInit_v2() + nvmlDeviceGetHandleByIndex_v2(3, &device) + nvmlEventSetCreate(&events), 0);
  ASSERT_EQ(nvmlDeviceRegisterEvents(device, 8, events), 0);
  std::array<unsigned long long, 4> words{};
  EXPECT_EQ(nvmlDeviceGetMemoryInfo(device, words.data()), 0);
  EXPECT_GE(words[2], 4000U);
  control().raise_xid(3, 48);
  EXPECT_EQ(nvmlEventSetWait_v2(events, words.data(), 0), 0);
  EXPECT_EQ(words[2], 48U);
  for (int attempt = 0; attempt < 2; ++attempt) EXPECT_EQ(cudaDeviceSynchronize(), cudaErrorECCUncorrectable);
  control().lose_gpu(3);
  EXPECT_EQ(nvmlDeviceGetMemoryInfo(device, words.data()), 15);
  nvmlEventSetFree(events);
}

TEST_F(Emulator, AnAbortDropsUnsentData) {
  auto pair = connect_pair();
  control().set_network_delay(std::chrono::hours(1));
  broadcast(pair[0], allocate(0));
  EXPECT_EQ(cudaStreamSynchronize(nullptr), cudaSuccess);
  abort_all({pair[0]});
  control().set_network_delay({});
  broadcast(pair[1], allocate(1));
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  EXPECT_EQ(cudaStreamQuery(nullptr), cudaErrorNotReady);
  abort_all({pair[1]});
  EXPECT_EQ(cudaStreamSynchronize(nullptr), cudaSuccess);
}

TEST_F(Emulator, AnOverlapThatIsNotInPlaceIsReported) {
  auto pair = connect_pair();
  float* memory = allocate(1);
  EXPECT_EQ(ncclReduceScatter(memory, memory, 4, ncclFloat32, ncclSum, pair[1], nullptr),
            ncclInvalidArgument);
  expect_violation("not in place");
  abort_all({pair[0], pair[1]});
}

TEST_F(Emulator, MismatchedCountsAreReported) {
  auto pair = connect_pair();
  broadcast(pair[0], allocate(0), 8);
  broadcast(pair[1], allocate(1), 7);
  expect_violation("do not match");
  abort_all({pair[0], pair[1]});
}

TEST_F(Emulator, OppositeLaunchOrdersAreReported) {
  auto first = connect_pair();
  auto second = connect_pair();
  for (ncclComm_t communicator : {first[0], second[0]}) broadcast(communicator, allocate(0));
  for (ncclComm_t communicator : {second[1], first[1]}) broadcast(communicator, allocate(1));
  expect_violation("different orders");
  abort_all({first[0], first[1], second[0], second[1]});
  control().take_violations();
}

TEST_F(Emulator, ACommunicatorCannotBeUsedWhileACallIsInProgress) {
  auto pair = connect_pair();
  float* memory = allocate(0);
  EXPECT_EQ(ncclSend(memory, 8, ncclFloat32, 1, pair[0], nullptr), ncclInProgress);
  EXPECT_EQ(ncclSend(memory, 8, ncclFloat32, 1, pair[0], nullptr), ncclInvalidArgument);
  expect_violation("in progress");
  abort_all({pair[0], pair[1]});
}

}  // namespace
}  // namespace gpu_emulator
