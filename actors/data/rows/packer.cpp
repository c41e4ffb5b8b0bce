#include "actors/data/rows/packer.h"

#include <utility>

namespace troupe::data {

void Packer::fill_up() {
  if (std::size_t rest = rows_.tokens.size() % rows_.length; rest > 0) {
    rows_.used.push_back(static_cast<std::uint32_t>(rest));
    rows_.tokens.resize(rows_.tokens.size() + rows_.length - rest, end_);
  }
}

void Packer::add(std::span<const Token> text) {
  rows_.tokens.insert(rows_.tokens.end(), text.begin(), text.end());
  rows_.tokens.push_back(end_);
  while ((rows_.size() + 1) * rows_.length <= rows_.tokens.size()) rows_.used.push_back(rows_.length);
  if (pads_) fill_up();
}

void Packer::finish() { fill_up(); }

RowList Packer::take() {
  RowList rest{rows_.length, {}, {}};
  auto full = rows_.tokens.begin() + static_cast<std::ptrdiff_t>(rows_.size() * rows_.length);
  rest.tokens.reserve(rows_.tokens.size() + rows_.length);  // The next batch is about as large.
  rest.tokens.assign(full, rows_.tokens.end());
  rows_.tokens.erase(full, rows_.tokens.end());
  return std::exchange(rows_, std::move(rest));
}

}  // namespace troupe::data
