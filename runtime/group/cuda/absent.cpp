// In place of nccl_path.cpp in builds without CUDA.
#include "runtime/group/nccl_path.h"

#include <fmt/core.h>

namespace troupe {

Result<std::unique_ptr<DataPath>> make_nccl_path(int, int, Device device, Mesh&) {
  return Error(ErrorKind::infeasible,
               fmt::format("a group on {} requires a build with CUDA and NCCL: install both and configure "
                           "with -DTROUPE_CUDA=ON, or use CPU tensors",
                           to_string(device)));
}

}  // namespace troupe
