#include "runtime/group/ring.h"

#include <algorithm>
#include <cstring>
#include <memory>

#include "runtime/group/ring_pieces.h"

namespace troupe {

int Ring::neighbor(int direction) const {
  int position = (rank + direction + size) % size;
  return members.empty() ? position : members[static_cast<std::size_t>(position)];
}

bool Ring::reduce_scatter(ReduceOp op, DType dtype) {
  if (size == 1) return true;
  auto me = static_cast<std::size_t>(rank);
  if (dtype == DType::f16 || dtype == DType::bf16)
    return reduce_scatter_short(memory + bounds[me], op, dtype);
  Pieces pieces(*this);
  int right = neighbor(1), left = neighbor(-1);
  auto arrived = std::make_unique_for_overwrite<std::byte[]>(2 * pieces.piece);
  auto from_left = mesh.buffer(arrived.get(), 2 * pieces.piece);
  auto to_right = mesh.buffer(memory, bounds.back());
  std::size_t count = pieces.count();
  for (std::size_t i = 0; i < count + 2; ++i) {
    std::size_t slot = (i % 2) * pieces.piece;
    if (i >= 2) {
      auto got = pieces.at(i - 2, rank - 2), gave = pieces.at(i - 2, rank - 1);
      if (got.bytes != 0) {
        if (!from_left->wait_recv()) return false;
        reduce_into(op, dtype, memory + got.at, arrived.get() + slot, got.bytes / size_of(dtype));
      }
      if (gave.bytes != 0 && !to_right->wait_send()) return false;
    }
    if (i < count) {
      auto get = pieces.at(i, rank - 2), give = pieces.at(i, rank - 1);
      if (get.bytes != 0) from_left->recv(left, tag, slot, get.bytes);
      if (give.bytes != 0) to_right->send(right, tag, give.at, give.bytes);
    }
  }
  if (op == ReduceOp::average)
    divide(dtype, memory + bounds[me], (bounds[me + 1] - bounds[me]) / size_of(dtype), size);
  return !mesh.failed();
}

bool Ring::reduce_scatter_to(std::byte* result, ReduceOp op, DType dtype) {
  auto me = static_cast<std::size_t>(rank);
  if (size == 1) {
    if (bounds.back() != 0) std::memmove(result, memory, bounds.back());
    return true;
  }
  if (dtype == DType::f16 || dtype == DType::bf16) return reduce_scatter_short(result, op, dtype);
  Pieces pieces(*this);
  int right = (rank + 1) % size;
  int left = (rank - 1 + size) % size;
  std::size_t count = pieces.count();
  // Piece i arrives in slot i, is combined there, and leaves as piece i + per_block.
  std::size_t slots = size == 2 ? 2 : pieces.per_block + 2;
  auto slot = [&](std::size_t i) { return i % slots * pieces.piece; };
  auto sums = std::make_unique_for_overwrite<std::byte[]>(slots * pieces.piece);
  auto partial = mesh.buffer(sums.get(), slots * pieces.piece);
  auto own = mesh.buffer(memory, bounds.back());
  for (std::size_t i = 0; i < count + 2; ++i) {
    if (i >= 2) {
      std::size_t now = i - 2;
      auto got = pieces.at(now, rank - 2);
      if (got.bytes != 0) {
        if (!partial->wait_recv()) return false;
        reduce_into(op, dtype, sums.get() + slot(now), memory + got.at, got.bytes / size_of(dtype));
        if (now + pieces.per_block >= count)
          std::memcpy(result + (got.at - bounds[me]), sums.get() + slot(now), got.bytes);
      }
      if (pieces.at(now, rank - 1).bytes != 0 && !(now < pieces.per_block ? own : partial)->wait_send())
        return false;
    }
    if (i >= count) continue;
    auto get = pieces.at(i, rank - 2);
    auto give = pieces.at(i, rank - 1);
    if (get.bytes != 0) partial->recv(left, tag, slot(i), get.bytes);
    if (give.bytes != 0 && i < pieces.per_block)
      own->send(right, tag, give.at, give.bytes);
    else if (give.bytes != 0)
      partial->send(right, tag, slot(i - pieces.per_block), give.bytes);
  }
  if (op == ReduceOp::average) divide(dtype, result, (bounds[me + 1] - bounds[me]) / size_of(dtype), size);
  return !mesh.failed();
}

bool Ring::all_gather() {
  if (size == 1) return true;
  Pieces pieces(*this);
  int right = neighbor(1), left = neighbor(-1);
  auto buffer = mesh.buffer(memory, bounds.back());
  std::size_t count = pieces.count();
  for (std::size_t i = 0; i < count + 2; ++i) {
    if (i >= 2) {
      if (pieces.at(i - 2, rank - 1).bytes != 0 && !buffer->wait_recv()) return false;
      if (pieces.at(i - 2, rank).bytes != 0 && !buffer->wait_send()) return false;
    }
    if (i < count) {
      auto get = pieces.at(i, rank - 1), give = pieces.at(i, rank);
      if (get.bytes != 0) buffer->recv(left, tag, get.at, get.bytes);
      if (give.bytes != 0) buffer->send(right, tag, give.at, give.bytes);
    }
  }
  return !mesh.failed();
}

std::vector<std::size_t> even_bounds(std::int64_t elements, std::size_t element_bytes, int size) {
  std::vector<std::size_t> bounds(1, 0);
  for (int i = 1; i <= size; ++i) {
    std::int64_t whole = elements / size, rest = elements % size;
    bounds.push_back(static_cast<std::size_t>(whole * i + std::min<std::int64_t>(i, rest)) * element_bytes);
  }
  return bounds;
}

std::vector<std::size_t> bounds_of(const std::vector<std::int64_t>& counts, std::size_t element_bytes) {
  std::vector<std::size_t> bounds(1, 0);
  for (std::int64_t count : counts)
    bounds.push_back(bounds.back() + static_cast<std::size_t>(count) * element_bytes);
  return bounds;
}

bool chain_broadcast(Mesh& mesh, int rank, int size, std::uint64_t tag, int root, std::byte* memory,
                     std::size_t bytes) {
  constexpr std::size_t kAhead = 2, kPiece = Pieces::kLargest;
  int place = (rank - root + size) % size;
  int left = (rank - 1 + size) % size, right = (rank + 1) % size;
  bool gets = place != 0, gives = place != size - 1;
  auto from_left = mesh.buffer(memory, bytes), to_right = mesh.buffer(memory, bytes);
  std::size_t count = (bytes + kPiece - 1) / kPiece;
  auto size_at = [&](std::size_t i) { return std::min(kPiece, bytes - i * kPiece); };
  for (std::size_t i = 0; gets && i < std::min(kAhead, count); ++i)
    from_left->recv(left, tag, i * kPiece, size_at(i));
  for (std::size_t i = 0; i < count; ++i) {
    if (gets) {
      if (!from_left->wait_recv()) return false;
      if (i + kAhead < count) from_left->recv(left, tag, (i + kAhead) * kPiece, size_at(i + kAhead));
    }
    if (gives) {
      to_right->send(right, tag, i * kPiece, size_at(i));
      if (i >= kAhead && !to_right->wait_send()) return false;
    }
  }
  for (std::size_t i = 0; gives && i < std::min(kAhead, count); ++i)
    if (!to_right->wait_send()) return false;
  return !mesh.failed();
}

}  // namespace troupe
