#include "actors/data/records/grouping.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace troupe::data {
namespace {

class Grouper final : public PieceSource {
 public:
  Grouper(StreamPointer input, const GroupRule& rule) : input_(std::move(input)), rule_(rule) {}

  std::optional<Next> next() override {
    Next group;
    Selection& rows = group.piece.rows;
    for (std::uint64_t wanted = 0; rows.rows == 0 || rows.rows < wanted;) {
      if (rows_.left() == 0) {
        if (ends_group(group) || !pull()) break;
        continue;
      }
      if (rows.rows == 0) {
        wanted = share_;
        group.piece.is_whole = is_whole_;
      }
      std::uint64_t count = std::min(wanted - rows.rows, rows_.left());
      if (rule_.boundary != GroupRule::Boundary::block)
        count = std::min(count, rows_within(rule_.max_bytes - rows.bytes));
      rows_.move_to(&rows, count);
      file_rows_ += count;
      if (rule_.boundary != GroupRule::Boundary::block && rows.bytes >= rule_.max_bytes) break;
    }
    if (rows.rows == 0) return std::nullopt;
    if (rows_.left() == 0) (void)ends_group(group);
    group.piece.bytes = rows.bytes;
    group.digest = rows.digest();
    return group;
  }

 private:
  static constexpr std::uint64_t kSmallFile = 64;

  std::uint64_t rows_within(double bytes) const {
    return static_cast<std::uint64_t>(std::clamp(std::ceil(bytes / rows_.bytes_per_row()), 1.0, 0x1p32));
  }

  // Call it at the end of a block.
  bool ends_group(Next& group) {
    const std::uint64_t rows = group.piece.rows.rows;
    if (std::exchange(ends_file_, false))
      group.ends_file = std::exchange(file_rows_, 0) >= std::min(rule_.max_rows, kSmallFile) && rows > 0;
    if (rule_.boundary == GroupRule::Boundary::block) return rows > 0 && rows % rule_.batch_size == 0;
    return rule_.boundary == GroupRule::Boundary::file && group.ends_file;
  }

  bool pull() {
    std::optional<Block> block = input_ ? input_->next() : std::nullopt;
    if (!block) {
      input_.reset();
      return false;
    }
    ends_file_ = block->ends_file;
    is_whole_ = block->is_whole;
    rows_ = SelectionReader(std::move(block->rows));
    share_ = rule_.max_rows;
    if (rule_.boundary != GroupRule::Boundary::block || rows_.left() == 0) return true;
    auto divide = [](std::uint64_t a, std::uint64_t b) { return (a + b - 1) / b; };
    std::uint64_t shares =
        std::max(rule_.shares, divide(rows_.left(), std::min(share_, rows_within(rule_.max_bytes))));
    share_ =
        is_whole_ ? rows_.left() : divide(divide(rows_.left(), shares), rule_.batch_size) * rule_.batch_size;
    return true;
  }

  StreamPointer input_;
  GroupRule rule_;
  SelectionReader rows_;
  std::uint64_t share_ = 0;  // The rows of a group that starts in the current block.
  std::uint64_t file_rows_ = 0;
  bool ends_file_ = false, is_whole_ = false;
};

}  // namespace

std::unique_ptr<PieceSource> group_rows(StreamPointer input, const GroupRule& rule) {
  return std::make_unique<Grouper>(std::move(input), rule);
}

}  // namespace troupe::data
