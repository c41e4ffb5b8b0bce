// The entry points of libnccl.so.2.
#include <nccl.h>

#include <array>
#include <cstdio>
#include <map>

#include "tools/gpu_emulator/context.h"
#include "tools/gpu_emulator/nccl_communicator.h"

using namespace gpu_emulator;

namespace {

using Kind = NcclOperation::Kind;

struct Communicators {
  std::mutex mutex;
  std::uintptr_t last_handle = 0;
  std::map<ncclComm_t, std::shared_ptr<NcclCommunicator>> by_handle;
};

Communicators& communicators() {
  static auto* all = new Communicators;
  return *all;
}

std::shared_ptr<NcclCommunicator> find(ncclComm_t handle, bool removes = false) {
  std::lock_guard lock(communicators().mutex);
  auto found = communicators().by_handle.find(handle);
  if (found != communicators().by_handle.end())
    return removes ? communicators().by_handle.extract(found).mapped() : found->second;
  report_violation("an NCCL communicator is used after it was destroyed or aborted");
  return nullptr;
}

// The calls between ncclGroupStart and ncclGroupEnd. The emulator supports one communicator and stream per
// group.
struct OpenGroup {
  int depth = 0;
  std::shared_ptr<NcclCommunicator> communicator;
  std::shared_ptr<Stream> stream;
  std::vector<NcclOperation> operations;
};
thread_local OpenGroup group;

ncclResult_t refuse(ncclResult_t result, const std::string& text) {
  set_last_nccl_error(text);
  return result;
}

ncclResult_t launch_group() {
  OpenGroup closed = std::exchange(group, {});
  if (closed.operations.empty()) return ncclSuccess;
  return closed.communicator->launch(std::move(closed.operations), closed.stream);
}

ncclResult_t add(const NcclOperation& operation, ncclComm_t handle, cudaStream_t stream_handle) {
  auto communicator = find(handle);
  if (!communicator) return ncclInvalidArgument;
  int device = communicator->self().device;
  if (device_status(device) != cudaSuccess) return refuse(ncclUnhandledCudaError, "Cuda failure");
  auto stream = Stream::find(stream_handle, device);
  if (!stream || stream->device() != device)
    return refuse(ncclUnhandledCudaError, "the stream is of another GPU");
  if (std::string problem = check_operation(operation, communicator->self()); !problem.empty())
    return refuse(ncclInvalidArgument, problem);
  if (group.communicator && (group.communicator != communicator || group.stream != stream))
    return refuse(ncclInvalidUsage, "the emulator supports one communicator and stream per group");
  group.communicator = std::move(communicator);
  group.stream = std::move(stream);
  if (operation.count != 0) group.operations.push_back(operation);
  return group.depth > 0 ? ncclSuccess : launch_group();
}

}  // namespace

extern "C" {

ncclResult_t ncclGetVersion(int* version) {
  *version = static_cast<int>(setting("NCCL", NCCL_VERSION_CODE));
  return ncclSuccess;
}

const char* ncclGetErrorString(ncclResult_t result) {
  switch (result) {
    case ncclSuccess:
      return "no error";
    case ncclUnhandledCudaError:
      return "unhandled cuda error";
    case ncclSystemError:
      return "unhandled system error";
    case ncclInvalidArgument:
      return "invalid argument";
    case ncclInvalidUsage:
      return "invalid usage";
    case ncclRemoteError:
      return "remote process exited or there was a network error";
    case ncclInProgress:
      return "NCCL operation in progress";
    default:
      return "internal error";
  }
}

// NCCL's src/init.cc: the communicator is not used, and the text belongs to the whole process.
const char* ncclGetLastError(ncclComm_t) {
  thread_local std::array<char, 1024> text;
  std::snprintf(text.data(), text.size(), "%s", last_nccl_error().c_str());
  return text.data();
}

ncclResult_t ncclGetUniqueId(ncclUniqueId* id) {
  try {
    *id = start_bootstrap_root();
    return ncclSuccess;
  } catch (const NcclFailure& failure) {
    return refuse(failure.result, failure.what());
  }
}

// The communicator belongs to the thread's current device.
ncclResult_t ncclCommInitRankConfig(ncclComm_t* handle, int size, ncclUniqueId id, int rank,
                                    ncclConfig_t* config) {
  if (rank < 0 || rank >= size) return refuse(ncclInvalidArgument, "Invalid rank requested");
  if (make_current(current_device()) != cudaSuccess) return refuse(ncclUnhandledCudaError, "Cuda failure");
  bool is_blocking = config == nullptr || config->blocking != 0;
  auto communicator =
      std::make_shared<NcclCommunicator>(id, NcclRank{rank, size, current_device()}, is_blocking);
  {
    std::lock_guard lock(communicators().mutex);
    *handle =
        reinterpret_cast<ncclComm_t>(++communicators().last_handle);  // NOLINT(performance-no-int-to-ptr)
    communicators().by_handle.emplace(*handle, communicator);
  }
  return communicator->connect();
}

ncclResult_t ncclCommGetAsyncError(ncclComm_t handle, ncclResult_t* state) {
  auto communicator = find(handle);
  if (!communicator) return ncclInvalidArgument;
  *state = communicator->state();
  return ncclSuccess;
}

ncclResult_t ncclCommFinalize(ncclComm_t handle) {
  auto communicator = find(handle);
  return communicator ? communicator->finalize() : ncclInvalidArgument;
}

ncclResult_t ncclCommDestroy(ncclComm_t handle) {
  auto communicator = find(handle, true);
  if (!communicator) return ncclInvalidArgument;
  communicator->prepare_destruction();
  return ncclSuccess;
}

ncclResult_t ncclCommAbort(ncclComm_t handle) {
  auto communicator = find(handle, true);
  if (!communicator) return ncclInvalidArgument;
  communicator->abort();
  return ncclSuccess;
}

ncclResult_t ncclGroupStart() {
  ++group.depth;
  return ncclSuccess;
}

ncclResult_t ncclGroupEnd() {
  if (group.depth == 0) return refuse(ncclInvalidUsage, "ncclGroupEnd: not in a group call.");
  return --group.depth > 0 ? ncclSuccess : launch_group();
}

ncclResult_t ncclAllReduce(const void* input, void* output, std::size_t count, ncclDataType_t type,
                           ncclRedOp_t reduction, ncclComm_t handle, cudaStream_t stream) {
  return add({Kind::all_reduce, input, output, count, type, reduction, 0}, handle, stream);
}

ncclResult_t ncclReduce(const void* input, void* output, std::size_t count, ncclDataType_t type,
                        ncclRedOp_t reduction, int root, ncclComm_t handle, cudaStream_t stream) {
  return add({Kind::reduce, input, output, count, type, reduction, root}, handle, stream);
}

ncclResult_t ncclBroadcast(const void* input, void* output, std::size_t count, ncclDataType_t type, int root,
                           ncclComm_t handle, cudaStream_t stream) {
  return add({Kind::broadcast, input, output, count, type, ncclSum, root}, handle, stream);
}

ncclResult_t ncclReduceScatter(const void* input, void* output, std::size_t count, ncclDataType_t type,
                               ncclRedOp_t reduction, ncclComm_t handle, cudaStream_t stream) {
  return add({Kind::reduce_scatter, input, output, count, type, reduction, 0}, handle, stream);
}

ncclResult_t ncclAllGather(const void* input, void* output, std::size_t count, ncclDataType_t type,
                           ncclComm_t handle, cudaStream_t stream) {
  return add({Kind::all_gather, input, output, count, type, ncclSum, 0}, handle, stream);
}

ncclResult_t ncclSend(const void* input, std::size_t count, ncclDataType_t type, int peer, ncclComm_t handle,
                      cudaStream_t stream) {
  return add({Kind::send, input, nullptr, count, type, ncclSum, peer}, handle, stream);
}

ncclResult_t ncclRecv(void* output, std::size_t count, ncclDataType_t type, int peer, ncclComm_t handle,
                      cudaStream_t stream) {
  return add({Kind::receive, nullptr, output, count, type, ncclSum, peer}, handle, stream);
}
}
