// Ring reduction of 16-bit floats. Partial results are sent as f32 and rounded once at the end, so an average
// survives a sum that overflows the type, and the error does not grow with the number of ranks. The first
// step sends a rank's own elements unconverted, so two ranks send no extra bytes.
#include <memory>

#include "runtime/group/ring.h"
#include "runtime/group/ring_pieces.h"

namespace troupe {

bool Ring::reduce_scatter_short(std::byte* result, ReduceOp op, DType dtype) {
  Pieces pieces(*this, Pieces::kLargest / 2);
  int right = (rank + 1) % size, left = (rank - 1 + size) % size;
  std::size_t count = pieces.count(), first = pieces.per_block;  // All chunks, and those of the first step.
  auto arrived = std::make_unique_for_overwrite<std::byte[]>(2 * pieces.piece);
  // Chunk i is received or created in slot i, is reduced there, and is sent as chunk i + first.
  std::size_t slots = size == 2 ? 2 : first + 2, in_slot = pieces.piece / 2;
  auto sums = std::make_unique_for_overwrite<float[]>(slots * in_slot);
  auto slot = [&](std::size_t i) { return i % slots * in_slot; };
  auto from_left = mesh.buffer(arrived.get(), 2 * pieces.piece);
  auto to_right = mesh.buffer(memory, bounds.back());
  auto wide = mesh.buffer(sums.get(), slots * in_slot * sizeof(float));
  for (std::size_t i = 0; i < count + 2; ++i) {
    if (i >= 2) {
      std::size_t now = i - 2;
      auto got = pieces.at(now, rank - 2), gave = pieces.at(now, rank - 1);
      if (got.bytes != 0) {
        if (!(now < first ? from_left : wide)->wait_recv()) return false;
        float* sum = sums.get() + slot(now);
        std::size_t elements = got.bytes / 2;
        if (now < first) widen(dtype, sum, arrived.get() + now % 2 * pieces.piece, elements);
        reduce_wide(op, dtype, sum, memory + got.at, elements);
        if (now + first >= count) {
          if (op == ReduceOp::average) divide(DType::f32, sum, elements, size);
          narrow(dtype, result + (got.at - bounds[static_cast<std::size_t>(rank)]), sum, elements);
        }
      }
      if (gave.bytes != 0 && !(now < first ? to_right : wide)->wait_send()) return false;
    }
    if (i < count) {
      auto get = pieces.at(i, rank - 2), give = pieces.at(i, rank - 1);
      if (get.bytes != 0 && i < first)
        from_left->recv(left, tag, i % 2 * pieces.piece, get.bytes);
      else if (get.bytes != 0)
        wide->recv(left, tag, slot(i) * sizeof(float), 2 * get.bytes);
      if (give.bytes != 0 && i < first)
        to_right->send(right, tag, give.at, give.bytes);
      else if (give.bytes != 0)
        wide->send(right, tag, slot(i - first) * sizeof(float), 2 * give.bytes);
    }
  }
  return !mesh.failed();
}

}  // namespace troupe
