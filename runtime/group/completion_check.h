// Confirms that an operation has finished on the GPUs of all of its ranks. A finished local kernel proves
// nothing: a kernel that NCCL aborts still signals its peers, which then finish with invalid data and without
// an error.
//
// The check has its own connections, because it runs while the communicator's thread starts later operations.
// Ranks confirm operations in launch order. One thread at a time may confirm.
#pragma once

#include <functional>
#include <memory>

#include "runtime/group/mesh.h"

namespace troupe {

class CompletionCheck {
 public:
  // It is called every few milliseconds. Waiting ends when it returns false.
  using MayWait = std::function<bool()>;

  CompletionCheck(std::unique_ptr<OpenMesh> mesh, int rank, int size)
      : mesh_(std::move(mesh)), rank_(rank), size_(size) {}

  OpenMesh& mesh() { return *mesh_; }

  // Both return false if waiting was ended or the mesh has failed. The check cannot be used after that.
  bool confirm_with_all(const MayWait& may_wait);
  bool confirm_with(int peer, const MayWait& may_wait) { return exchange(peer, peer, may_wait); }

 private:
  bool exchange(int to, int from, const MayWait& may_wait);

  const std::unique_ptr<OpenMesh> mesh_;
  const int rank_, size_;
  OpenMesh::Transfers transfers_;
  std::byte sent_{}, received_{};
};

}  // namespace troupe
