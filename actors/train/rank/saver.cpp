#include "actors/train/rank/saver.h"

#include <algorithm>

#include "actors/train/checkpoint/chunk.h"
#include "troupe/blob.h"

namespace troupe::train {

std::vector<std::int64_t> shape_of(const Tensor& tensor) {
  return {tensor.shape().begin(), tensor.shape().begin() + tensor.shape().size()};
}

Saver::~Saver() {
  if (thread_.joinable()) thread_.join();
}

void Saver::begin(const State& state, std::uint32_t rank, std::uint32_t ranks) {
  if (thread_.joinable()) thread_.join();
  is_written_ = false;
  part_ = {state.steps, state.position, state.digest(), ranks, {}, {}, {}, state.loss};
  std::vector<Copy> copies;
  std::size_t all = 0;
  std::uint32_t number = 0;
  const auto& tensors = state.everything();
  for (std::uint32_t tensor = 0; tensor < tensors.size(); ++tensor) {
    auto size = static_cast<std::size_t>(tensors[tensor].value.numel());
    part_.tensors.push_back({tensors[tensor].name, shape_of(tensors[tensor].value), {}});
    std::uint32_t place = 0;
    for (std::size_t at = 0; at < size; at += kChunk, ++place, ++number) {
      if (number % ranks != rank) continue;
      copies.push_back({{tensor, place, {}}, all, std::min(kChunk, size - at)});
      all += copies.back().count;
    }
  }
  if (numbers_.size() < all) numbers_.resize(all);
  for (const Copy& copy : copies) {
    auto from =
        tensors[copy.chunk.tensor].value.span<const float>().subspan(copy.chunk.place * kChunk, copy.count);
    std::copy(from.begin(), from.end(), numbers_.begin() + static_cast<std::ptrdiff_t>(copy.begin));
  }
  thread_ = std::thread([this, copies = std::move(copies)] { write(copies); });
}

void Saver::write(const std::vector<Copy>& copies) {
  try {
    Blobs blobs(folder_);
    for (Copy copy : copies) {
      copy.chunk.blob = blobs.add(pack(std::span(numbers_).subspan(copy.begin, copy.count)));
      part_.chunks.push_back(std::move(copy.chunk));
    }
  } catch (const std::exception& error) {
    part_.problem = error.what();
  }
  is_written_ = true;
}

std::optional<WrittenPart> Saver::take(bool waits) {
  if (!thread_.joinable() || !(is_written_ || waits)) return std::nullopt;
  thread_.join();
  return std::move(part_);
}

}  // namespace troupe::train
