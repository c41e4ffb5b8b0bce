// What the driver knows of records: references to blocks in the object stores, and ranges of their rows.
// These are plain values for any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/object.h"

namespace troupe::data {

struct StoredRows {
  ObjectRef<std::string> object;  // row_set.h describes its content.
  std::uint64_t rows = 0, bytes = 0;
  std::uint64_t identity = 0;  // A hash of the origins of the rows.
  std::string digest;          // Of the content.
};

struct RowRange {
  std::uint32_t block = 0, begin = 0, count = 0;
};

struct Selection {
  void add(const StoredRows& block, std::uint64_t begin, std::uint64_t count);
  void add(const Selection& other);
  std::string digest() const;

  std::vector<StoredRows> blocks;
  std::vector<RowRange> ranges;
  std::uint64_t rows = 0;
  double bytes = 0;  // An estimate, because the rows of a block can differ in size.
};

// Consumes a selection from its start.
class SelectionReader {
 public:
  SelectionReader() = default;
  explicit SelectionReader(Selection selection) : selection_(std::move(selection)), left_(selection_.rows) {}

  std::uint64_t left() const { return left_; }
  double bytes_per_row() const { return selection_.bytes / static_cast<double>(selection_.rows); }
  void move_to(Selection* to, std::uint64_t count);  // Without a destination, the rows are skipped.

 private:
  Selection selection_;
  std::size_t range_ = 0;
  std::uint64_t offset_ = 0;  // In that range.
  std::uint64_t left_ = 0;
};

// `is_kept` is called with each index, in order.
template <class Predicate>
Selection rows_where(const Selection& rows, Predicate is_kept) {
  Selection kept;
  std::size_t index = 0;
  for (const RowRange& range : rows.ranges) {
    std::uint32_t start = range.begin;
    const std::uint32_t end = range.begin + range.count;
    for (std::uint32_t row = start; row < end; ++row) {
      if (is_kept(index++)) continue;
      kept.add(rows.blocks[range.block], start, row - start);
      start = row + 1;
    }
    kept.add(rows.blocks[range.block], start, end - start);
  }
  return kept;
}

}  // namespace troupe::data
