#include "actors/train/checkpoint/checkpoint_reader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "actors/train/checkpoint/chunk.h"

namespace troupe::train {

using detail::TensorRole;

CheckpointReader::CheckpointReader(Manifest manifest, Blobs& blobs, bool splits_moments)
    : manifest_(std::move(manifest)),
      blobs_(blobs),
      splits_moments_(splits_moments && !manifest_.is_sharded) {
  for (std::size_t i = 0; i < manifest_.tensors.size(); ++i) {
    const StoredTensor& tensor = manifest_.tensors[i];
    if (splits_moments_ && tensor.role == TensorRole::optimizer) {
      split_moment(i);
      continue;
    }
    shapes_[tensor.name] = tensor.shape;
    locations_[tensor.name] = {i, 0};
  }
}

void CheckpointReader::split_moment(std::size_t moment) {
  std::int64_t offset = 0;
  for (const StoredTensor& tensor : manifest_.tensors) {
    if (tensor.role == TensorRole::optimizer) continue;
    std::string name = manifest_.tensors[moment].name + "/" + tensor.name;
    shapes_[name] = tensor.shape;
    locations_[name] = {moment, offset};
    offset += detail::element_count(tensor.shape);
  }
}

void CheckpointReader::read_chunk(const StoredTensor& tensor, std::size_t index, const Tensor& elements) {
  if (elements.nbytes() == 0 ||
      !unpack(blobs_.read(tensor.chunks[index]),
              {static_cast<std::byte*>(elements.data()), elements.nbytes()}, size_of(tensor.dtype)))
    throw_failure(Error(ErrorKind::mismatch, fmt::format("blob {} is not a valid chunk of tensor {}",
                                                         tensor.chunks[index], tensor.name)));
}

const Tensor& CheckpointReader::chunk(const StoredTensor& tensor, std::size_t index) {
  for (const CachedChunk& cached : cache_) {
    if (cached.tensor == &tensor && cached.index == index) return cached.elements;
  }
  std::int64_t count = tensor.offset_of(index + 1) - tensor.offset_of(index);
  bool is_valid = count > 0 && count <= static_cast<std::int64_t>(kChunk);
  Tensor elements = Tensor::empty(tensor.dtype, {is_valid ? count : 0});
  read_chunk(tensor, index, elements);
  while (cache_.size() > 2 * tensor.column_bounds.size()) cache_.pop_front();
  return cache_.emplace_back(CachedChunk{&tensor, index, std::move(elements)}).elements;
}

Tensor CheckpointReader::read(const std::string& name, std::int64_t offset, std::int64_t count) {
  const StoredTensor& tensor = manifest_.tensors[locations_.at(name).tensor];
  if (tensor.column_bounds.empty() || count == 0) return read_as_stored(name, offset, count);
  auto blocked = [&](std::int64_t first, std::int64_t size) { return read_as_stored(name, first, size); };
  return ColumnBlocks{tensor.shape.front(), tensor.column_bounds}.read_row_major(blocked, offset, count);
}

Tensor CheckpointReader::read_in_blocks(const std::string& name,
                                        const std::vector<std::int64_t>& column_bounds, std::int64_t offset,
                                        std::int64_t count) {
  if (manifest_.tensors[locations_.at(name).tensor].column_bounds == column_bounds)
    return read_as_stored(name, offset, count);
  return TensorSource::read_in_blocks(name, column_bounds, offset, count);
}

Tensor CheckpointReader::read_as_stored(const std::string& name, std::int64_t offset, std::int64_t count) {
  const Location& location = locations_.at(name);
  const StoredTensor& tensor = manifest_.tensors[location.tensor];
  if (count > 0 && (tensor.chunks.empty() || tensor.offset_of(0) != 0))
    throw_failure(Error(ErrorKind::mismatch, "the checkpoint lacks chunks of tensor " + name));
  // A flat moment is shorter than the model's if buffers were added since. Buffers have no moments.
  Tensor result = Tensor::zeros(tensor.dtype, {count});
  std::int64_t first = location.offset + offset;
  for (std::size_t index = 0; index < tensor.chunks.size(); ++index) {
    std::int64_t chunk_begin = tensor.offset_of(index);
    std::int64_t begin = std::max(first, chunk_begin);
    std::int64_t end = std::min(first + count, tensor.offset_of(index + 1));
    if (begin >= end) continue;
    Tensor part = result.slice(0, begin - first, end - first);
    if (begin == chunk_begin && end == tensor.offset_of(index + 1))
      read_chunk(tensor, index, part);
    else
      part.copy_from(chunk(tensor, index).slice(0, begin - chunk_begin, end - chunk_begin));
  }
  return result;
}

std::string CheckpointReader::find_mismatch(const std::vector<detail::StateTensor>& tensors) const {
  bool has_flat_moments = !manifest_.is_sharded && !splits_moments_;
  std::set<std::string> names;
  for (const detail::StateTensor& tensor : tensors) {
    names.insert(tensor.name);
    bool is_optimizer = tensor.role == TensorRole::optimizer;
    bool is_moment =
        tensor.name.starts_with(detail::kFirstMoment) || tensor.name.starts_with(detail::kSecondMoment);
    auto stored = shapes_.find(tensor.name);
    if (stored == shapes_.end()) {
      if (tensor.role == TensorRole::parameter || is_moment)
        return "the checkpoint has no tensor " + tensor.name;
    } else if (stored->second != tensor.shape && !(has_flat_moments && is_optimizer)) {
      return fmt::format("{} has the shape [{}] in the checkpoint, but [{}] in the model", tensor.name,
                         fmt::join(stored->second, ", "), fmt::join(tensor.shape, ", "));
    }
  }
  for (std::size_t i = 0; i < manifest_.tensors.size(); ++i) {
    const StoredTensor& stored = manifest_.tensors[i];
    bool is_optimizer = stored.role == TensorRole::optimizer;
    std::string name =
        splits_moments_ && is_optimizer ? stored.name + "/" + tensors.front().name : stored.name;
    if (!names.contains(name)) return "the checkpoint has the unknown tensor " + stored.name;
    // The order of the parameters determines their offsets in flat moments.
    if (has_flat_moments && !is_optimizer && (i >= tensors.size() || tensors[i].name != stored.name))
      return fmt::format("{} is at another position among the parameters", stored.name);
  }
  return {};
}

}  // namespace troupe::train
