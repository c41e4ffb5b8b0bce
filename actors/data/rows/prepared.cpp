// <troupe/data.h>: prepared datasets.
#include <utility>

#include "actors/data/cache/pinned_datasets.h"
#include "actors/data/rows/batch_tensors.h"
#include "actors/data/rows/rows_file.h"
#include "actors/support/checked.h"
#include "troupe/blob.h"
#include "troupe/data.h"
#include "troupe/order.h"

namespace troupe::data {
namespace {

std::vector<std::uint64_t> rows_of_batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size,
                                         std::uint64_t rows) {
  if (rows == 0) throw_invalid("cannot create a batch: the dataset has no rows");
  return order::samples_between(seed, number * size, (number + 1) * size, rows);
}

}  // namespace

struct Prepared::State {
  explicit State(const std::string& path) : file(path) {}
  RowsFile file;
};

Prepared::Prepared(const std::string& name)
    : name_(is_blob_name(name) ? name : open_pinned(name)),
      state_(std::make_shared<const State>(Blobs().path(name_))) {}

std::uint64_t Prepared::rows() const { return state_->file.rows(); }
std::uint32_t Prepared::length() const { return state_->file.length(); }
std::string_view Prepared::kept_fields(std::uint64_t row) const { return state_->file.kept_fields(row); }
std::string_view Prepared::metadata() const { return state_->file.metadata(); }
void Prepared::pin(const std::string& name) const { pin_dataset(name, name_); }

Batch Prepared::take(std::span<const std::uint64_t> rows) const {
  RowList out{length(), {}, {}};
  for (std::uint64_t row : rows) state_->file.add(row, out);
  return batch_of(out, 0, rows.size());
}

TrainingBatch Prepared::take_for_training(std::span<const std::uint64_t> rows) const {
  Batch plain = take(rows);
  Dims shape{static_cast<std::int64_t>(rows.size()), length()};
  TrainingBatch batch{std::move(plain.tokens), std::move(plain.mask), Tensor::empty(DType::boolean, shape),
                      Tensor::empty(DType::i32, shape)};
  for (std::size_t i = 0; i < rows.size(); ++i)
    state_->file.read_masks(rows[i], batch.loss_mask.span<bool>().subspan(i * length()),
                            batch.positions.span<std::int32_t>().subspan(i * length()));
  return batch;
}

Batch Prepared::batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const {
  return take(rows_of_batch(seed, number, size, rows()));
}

TrainingBatch Prepared::training_batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const {
  return take_for_training(rows_of_batch(seed, number, size, rows()));
}

}  // namespace troupe::data
