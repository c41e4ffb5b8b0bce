#include "actors/data/rows/example_packer.h"

#include <algorithm>

namespace troupe::data {

// Best fit: the fullest open row that has enough space.
std::size_t ExamplePacker::row_for(std::size_t tokens) {
  auto used = [](const ExampleRow& row) { return row.tokens.size(); };
  auto fit = [&](const ExampleRow& row) { return used(row) + tokens <= length_ ? used(row) : 0; };
  auto best = std::ranges::max_element(open_, {}, fit);
  if (best != open_.end() && fit(*best) > 0) return static_cast<std::size_t>(best - open_.begin());
  if (open_.size() == kMaxOpenRows)
    close(static_cast<std::size_t>(std::ranges::max_element(open_, {}, used) - open_.begin()));
  open_.emplace_back();
  return open_.size() - 1;
}

void ExamplePacker::close(std::size_t index) {
  on_row_(open_[index]);
  open_.erase(open_.begin() + static_cast<std::ptrdiff_t>(index));
}

void ExamplePacker::add(const Example& example) {
  for (std::size_t done = 0; done < example.tokens.size();) {
    std::size_t index = row_for(packing_ == Packing::concatenate ? 1 : example.tokens.size());
    ExampleRow& row = open_[index];
    if (done == 0) {
      row.starts.push_back(static_cast<std::uint32_t>(row.tokens.size()));
      row.fields += example.fields;
    }
    std::size_t count = std::min(example.tokens.size() - done, length_ - row.tokens.size());
    auto tokens = example.tokens.subspan(done, count);
    row.tokens.insert(row.tokens.end(), tokens.begin(), tokens.end());
    if (example.loss_mask.empty()) {
      row.loss_mask.resize(row.tokens.size(), 1);
    } else {
      auto mask = example.loss_mask.subspan(done, count);
      row.loss_mask.insert(row.loss_mask.end(), mask.begin(), mask.end());
    }
    done += count;
    if (packing_ == Packing::none || row.tokens.size() == length_) close(index);
  }
}

void ExamplePacker::finish() {
  while (!open_.empty()) close(0);
}

}  // namespace troupe::data
