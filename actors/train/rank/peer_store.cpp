#include "actors/train/rank/peer_store.h"

#include <algorithm>
#include <cstring>
#include <stdexcept>

#include "troupe/runtime.h"

namespace troupe::train {
namespace {

const LibraryClasses<PeerStore> known_peer_store;

}  // namespace

std::size_t PeerStore::put(std::uint64_t copy_id, const std::vector<Slice>& slices, const Tensor& bytes) {
  Tensor own = bytes.clone();  // The argument may be a view of memory that its sender owns.
  std::int64_t begin = 0;
  for (const Slice& slice : slices) {
    std::int64_t end = begin + static_cast<std::int64_t>(byte_count(tensors_, {&slice, 1}));
    if (slice.count > 0)
      copies_[copy_id][{slice.tensor, slice.offset + slice.count}] = {slice, own.slice(0, begin, end)};
    begin = end;
  }
  return own.nbytes();
}

std::vector<Slice> PeerStore::slices(std::uint64_t copy_id) const {
  std::vector<Slice> all;
  if (auto copy = copies_.find(copy_id); copy != copies_.end()) {
    for (const auto& entry : copy->second) all.push_back(entry.second.slice);
  }
  return all;
}

Tensor PeerStore::get(std::uint64_t copy_id, const std::vector<Slice>& slices) const {
  const Pieces& pieces = copies_.at(copy_id);
  Tensor bytes = Tensor::empty(DType::u8, {static_cast<std::int64_t>(byte_count(tensors_, slices))});
  auto* next = static_cast<std::byte*>(bytes.data());
  for (Slice wanted : slices) {
    auto width = static_cast<std::int64_t>(size_of(tensors_.at(wanted.tensor).dtype));
    while (wanted.count > 0) {
      auto found = pieces.upper_bound({wanted.tensor, wanted.offset});
      if (found == pieces.end() || found->second.slice.tensor != wanted.tensor ||
          found->second.slice.offset > wanted.offset)
        throw std::out_of_range("the peer checkpoint lacks a part of " + tensors_[wanted.tensor].name);
      const Piece& piece = found->second;
      std::int64_t skipped = wanted.offset - piece.slice.offset;
      std::int64_t count = std::min(wanted.count, piece.slice.count - skipped);
      std::memcpy(next, static_cast<const std::byte*>(piece.bytes.data()) + skipped * width,
                  static_cast<std::size_t>(count * width));
      next += count * width;
      wanted.offset += count;
      wanted.count -= count;
    }
  }
  return bytes;
}

void PeerStore::keep_only(std::uint64_t copy_id) {
  std::erase_if(copies_, [&](const auto& entry) { return entry.first != copy_id; });
}

}  // namespace troupe::train
