// The two halves of a ring all-reduce, on memory that is cut into one block for each rank. Blocks may be
// empty and of any size. Thread: the communicator's. All return false when the mesh has failed.
#pragma once

#include <cstdint>
#include <vector>

#include "core/tensor/dtype.h"
#include "runtime/group/mesh.h"
#include "runtime/group/reduce_op.h"

namespace troupe {

struct Ring {
  Mesh& mesh;
  int rank, size;
  std::uint64_t tag;
  std::byte* memory;
  std::vector<std::size_t> bounds;  // bytes: block i lies between bounds[i] and bounds[i + 1]
  // The ranks in the mesh of the ring's members, unless the ring has all ranks. Only reduce_scatter() of
  // types other than 16-bit floats and all_gather() support it.
  std::vector<int> members = {};

  // Afterwards block `rank` holds the combination of that block of all ranks; the others hold anything.
  bool reduce_scatter(ReduceOp op, DType dtype);
  // Writes the same combination to `result`, and only reads `memory`. `result` is either block `rank` or
  // outside of `memory`.
  bool reduce_scatter_to(std::byte* result, ReduceOp op, DType dtype);
  // Each rank has block `rank`; afterwards each has all.
  bool all_gather();

 private:
  int neighbor(int direction) const;
  bool reduce_scatter_short(std::byte* result, ReduceOp op, DType dtype);  // of 16-bit floats: ring_short.cpp
};

// Bounds of so many elements cut into blocks of (almost) one size.
std::vector<std::size_t> even_bounds(std::int64_t elements, std::size_t element_bytes, int size);
// Bounds of blocks of these sizes.
std::vector<std::size_t> bounds_of(const std::vector<std::int64_t>& counts, std::size_t element_bytes);

// From the root along the ranks, piece by piece.
bool chain_broadcast(Mesh& mesh, int rank, int size, std::uint64_t tag, int root, std::byte* memory,
                     std::size_t bytes);

}  // namespace troupe
