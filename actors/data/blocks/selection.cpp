#include "actors/data/blocks/selection.h"

#include <algorithm>
#include <span>

#include "actors/data/fingerprint/hash.h"

namespace troupe::data {

void Selection::add(const StoredRows& block, std::uint64_t begin, std::uint64_t count) {
  constexpr std::size_t kMaxSearched = 64;  // An earlier block that returns is only listed twice.
  if (count == 0) return;
  auto recent = std::span(blocks).last(std::min(blocks.size(), kMaxSearched));
  auto found = std::find_if(recent.rbegin(), recent.rend(),
                            [&](const StoredRows& one) { return one.digest == block.digest; });
  auto index =
      static_cast<std::uint32_t>(found == recent.rend() ? std::ssize(blocks) : &*found - blocks.data());
  if (index == blocks.size()) blocks.push_back(block);
  if (ranges.empty() || ranges.back().block != index || ranges.back().begin + ranges.back().count != begin)
    ranges.push_back({index, static_cast<std::uint32_t>(begin), 0});
  ranges.back().count += static_cast<std::uint32_t>(count);
  rows += count;
  bytes += static_cast<double>(block.bytes) * static_cast<double>(count) / static_cast<double>(block.rows);
}

void Selection::add(const Selection& other) {
  for (const RowRange& range : other.ranges) add(other.blocks[range.block], range.begin, range.count);
}

std::string Selection::digest() const {
  Hash hash;
  for (const StoredRows& block : blocks) hash.add(block.digest);
  return hash
      .add(std::string_view(reinterpret_cast<const char*>(ranges.data()), std::span(ranges).size_bytes()))
      .end();
}

void SelectionReader::move_to(Selection* to, std::uint64_t count) {
  left_ -= count;
  while (count > 0) {
    const RowRange& range = selection_.ranges[range_];
    std::uint64_t some = std::min(count, range.count - offset_);
    if (to != nullptr) to->add(selection_.blocks[range.block], range.begin + offset_, some);
    count -= some;
    offset_ += some;
    if (offset_ < range.count) continue;
    offset_ = 0;
    ++range_;
  }
}

}  // namespace troupe::data
