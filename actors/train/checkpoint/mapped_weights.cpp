#include "actors/train/checkpoint/mapped_weights.h"

#include "actors/train/checkpoint/safetensors.h"

namespace troupe::train {
namespace {

// Calls `visit(piece, offset, count)` for the part of each piece that is in a range of elements.
template <class Visit>
void visit_pieces(const detail::MappedTensor& tensor, std::int64_t offset, std::int64_t count, Visit visit) {
  for (const detail::TensorPiece& piece : tensor.pieces) {
    std::int64_t begin = std::max<std::int64_t>(offset, 0);
    std::int64_t end = std::min(offset + count, piece.count);
    if (begin < end) visit(piece, begin, end - begin);
    offset -= piece.count;
  }
}

}  // namespace

MappedWeights::MappedWeights(detail::WeightMap map, TensorSource* other)
    : map_(std::move(map)), other_(other) {
  for (const auto& [name, tensor] : map_) shapes_[name] = tensor.shape;
}

Tensor MappedWeights::read(const std::string& name, std::int64_t offset, std::int64_t count) {
  const detail::MappedTensor& tensor = map_.at(name);
  if (tensor.pieces.size() == 1) return read_piece(tensor.pieces.front(), offset, count);
  Tensor joined = Tensor::empty(DType::f32, {count});
  float* next = joined.span<float>().data();
  visit_pieces(tensor, offset, count, [&](const auto& piece, std::int64_t first, std::int64_t size) {
    Tensor floats = read_piece(piece, first, size).to(DType::f32);
    next = std::ranges::copy(floats.span<const float>(), next).out;
  });
  return joined;
}

Tensor MappedWeights::read_piece(const detail::TensorPiece& piece, std::int64_t offset, std::int64_t count) {
  offset += piece.offset;
  if (piece.name.empty()) {
    std::vector<float> values(static_cast<std::size_t>(count));
    for (float& value : values)
      value = piece.values[static_cast<std::size_t>(offset++) % piece.values.size()];
    return Tensor::from(std::move(values));
  }
  if (piece.path.empty()) return other_->read(piece.name, offset, count);
  std::unique_ptr<TensorSource>& file = files_[piece.path];
  if (!file) file = std::make_unique<SafetensorsReader>(piece.path);
  return file->read(piece.name, offset, count);
}

detail::WeightMap map_all(const TensorSource& source, const std::string& path) {
  detail::WeightMap map;
  for (const auto& [name, shape] : source.shapes())
    map[name] = {shape, {{path, name, 0, detail::element_count(shape)}}};
  return map;
}

detail::MappedTensor map_rows(const detail::MappedTensor& tensor, std::int64_t first, std::int64_t count) {
  detail::MappedTensor rows{tensor.shape, {}};
  rows.shape.at(0) = 1;
  std::int64_t width = detail::element_count(rows.shape);
  rows.shape[0] = count;
  visit_pieces(tensor, first * width, count * width,
               [&](const auto& piece, std::int64_t offset, std::int64_t size) {
                 rows.pieces.push_back({piece.path, piece.name, piece.offset + offset, size, piece.values});
               });
  return rows;
}

void append_rows(detail::MappedTensor& tensor, const detail::MappedTensor& more) {
  if (tensor.shape.empty())
    tensor.shape = more.shape;
  else
    tensor.shape[0] += more.shape.at(0);
  tensor.pieces.insert(tensor.pieces.end(), more.pieces.begin(), more.pieces.end());
}

detail::WeightMap detail::map_safetensors(const std::string& path) {
  return map_all(SafetensorsReader(path), path);
}

}  // namespace troupe::train
