#include "runtime/group/cuda/nccl_library.h"

#include <dlfcn.h>
#include <fmt/core.h>

#include "runtime/device/cuda/cuda_library.h"
#include "runtime/device/library_search.h"

namespace troupe {
namespace {

// The first version with non-blocking communicators and ncclCommFinalize.
constexpr int kOldestNccl = NCCL_VERSION(2, 14, 0);

// Includes a library that has NCCL linked statically, as some builds of libtorch do.
std::vector<std::string> loaded_nccl() {
  std::vector<std::string> copies = loaded_copies("libnccl");
  void* function = copies.empty() ? ::dlsym(RTLD_DEFAULT, "ncclGetVersion") : nullptr;
  if (function != nullptr) copies.push_back(library_of(function));
  return copies;
}

std::string nccl_version_text(int version) {
  int scale = version < 10'000 ? 1000 : 10'000;  // See NCCL_VERSION in nccl.h.
  return fmt::format("{}.{}.{}", version / scale, version % scale / 100, version % 100);
}

Result<NcclLibrary> load() {
  (void)CudaLibrary::get();  // The runtime's location decides which NCCL is preferred.
  LibraryLoader load;
  NcclLibrary l{};
  std::vector<std::string> loaded = loaded_nccl();
  void* nccl = load.open(loaded.empty() ? library_candidates("libnccl.so.2") : loaded);
  if (nccl == nullptr)
    return Error(ErrorKind::infeasible,
                 fmt::format("GPU groups require NCCL, but libnccl.so.2 is not in {} ({}); install NCCL or "
                             "PyTorch, or add the library's directory to LD_LIBRARY_PATH",
                             kLibraryLocations, load.load_error));
  load.find(nccl, "ncclGetVersion", l.nccl_version);
  int version = 0;
  if (l.nccl_version != nullptr && l.nccl_version(&version) == ncclSuccess) {
    l.path = library_of(reinterpret_cast<void*>(l.nccl_version));
    l.version_code = version;
    l.version = nccl_version_text(version);
    if (version < kOldestNccl)
      return Error(ErrorKind::infeasible,
                   fmt::format("{} is NCCL {}, but GPU groups require {} or later; upgrade NCCL", l.path,
                               l.version, nccl_version_text(kOldestNccl)));
  }
  load.find(nccl, "ncclGetUniqueId", l.unique_id);
  load.find(nccl, "ncclCommInitRankConfig", l.init_rank);
  load.find(nccl, "ncclCommFinalize", l.finalize);
  load.find(nccl, "ncclCommDestroy", l.destroy);
  load.find(nccl, "ncclCommAbort", l.abort);
  load.find(nccl, "ncclCommGetAsyncError", l.async_error);
  load.find(nccl, "ncclGetErrorString", l.error_text);
  load.find(nccl, "ncclGetLastError", l.last_error);
  load.find(nccl, "ncclGroupStart", l.group_start);
  load.find(nccl, "ncclGroupEnd", l.group_end);
  load.find(nccl, "ncclAllReduce", l.all_reduce);
  load.find(nccl, "ncclReduce", l.reduce);
  load.find(nccl, "ncclBroadcast", l.broadcast);
  load.find(nccl, "ncclReduceScatter", l.reduce_scatter);
  load.find(nccl, "ncclAllGather", l.all_gather);
  load.find(nccl, "ncclSend", l.send);
  load.find(nccl, "ncclRecv", l.recv);
  if (load.problem.empty()) return l;
  return Error(ErrorKind::infeasible, fmt::format("NCCL {} cannot be used: {}", l.path, load.problem));
}

}  // namespace

Result<const NcclLibrary*> NcclLibrary::get() {
  static const auto* library = new Result<NcclLibrary>(load());  // Background threads use it during exit.
  if (!*library) return library->error();
  if (auto copies = loaded_copies("libnccl"); copies.size() > 1)
    return Error(
        ErrorKind::infeasible,
        fmt::format("this process has loaded two copies of NCCL, {} and {}; put the directory of the "
                    "copy to use first in LD_LIBRARY_PATH, or remove the other copy",
                    copies[0], copies[1]));
  return &**library;
}

}  // namespace troupe
