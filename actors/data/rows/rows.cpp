// <troupe/data.h>: rows, kept or as they come, and batches of them.
#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "actors/data/rows/rows_file.h"
#include "actors/data/rows/shelf.h"
#include "actors/data/run/flow.h"
#include "troupe/data.h"
#include "troupe/errors.h"
#include "troupe/order.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

Batch batch_of(const RowList& rows, std::size_t from, std::size_t count) {
  Dims shape{static_cast<std::int64_t>(count), rows.length};
  Batch out{Tensor::empty(DType::i32, shape), Tensor::empty(DType::boolean, shape)};
  auto tokens = out.tokens.span<std::int32_t>();
  auto mask = out.mask.span<bool>();
  if (count > 0) std::memcpy(tokens.data(), &rows.tokens[from * rows.length], tokens.size_bytes());
  for (std::size_t row = 0; row < count; ++row) {
    bool* begin = &mask[row * rows.length];
    std::uint32_t used = std::min(rows.used[from + row], rows.length);
    std::memset(begin, 1, used);
    std::memset(begin + used, 0, rows.length - used);
  }
  return out;
}

// Gives the texts of a chain as rows.
class RowFlow {
 public:
  RowFlow(const detail::Chain& chain, const Tokeniser& tokeniser, std::uint32_t length, bool pads)
      : flow_(chain, &tokeniser), packer_(length, tokeniser.end(), pads) {}
  // Some more; empty at the end.
  RowList next() {
    while (!is_over_ && packer_.tokens() < kSomeTokens) {
      if (text_ < block_.ends.size()) {
        std::uint64_t begin = text_ == 0 ? 0 : block_.ends[text_ - 1];
        packer_.add(std::span(block_.tokens).subspan(begin, block_.ends[text_++] - begin));
      } else if (packer_.tokens() > 0) {
        break;  // the next block may take long
      } else if (auto block = flow_.next()) {
        block_ = std::move(*block);
        text_ = 0;
      } else {
        is_over_ = true;
        packer_.finish();
      }
    }
    return packer_.take();
  }
  const Report& report() const { return flow_.report(); }

 private:
  static constexpr std::size_t kSomeTokens = 1 << 14;  // a whole block of short texts, padded, has gigabytes

  Flow flow_;
  Packer packer_;
  Block block_;
  std::size_t text_ = 0;  // the next of it
  bool is_over_ = false;
};

}  // namespace

struct Prepared::State {
  explicit State(const std::string& path) : file(path) {}
  RowsFile file;
};

Prepared::Prepared(const std::string& name)
    : name_(name), state_(std::make_shared<const State>(Blobs().path(name))) {}
std::uint64_t Prepared::rows() const { return state_->file.rows(); }
std::uint32_t Prepared::length() const { return state_->file.length(); }

Batch Prepared::take(std::span<const std::uint64_t> rows) const {
  RowList out{length(), {}, {}};
  for (std::uint64_t row : rows) state_->file.add(row, out);
  return batch_of(out, 0, rows.size());
}

Batch Prepared::batch(std::uint64_t seed, std::uint64_t number, std::uint32_t size) const {
  if (rows() == 0)
    throw_failure(Error(ErrorKind::invalid_argument, "cannot create a batch: the dataset has no rows"));
  return take(order::samples_between(seed, number * size, (number + 1) * size, rows()));
}

Rows::Rows(detail::Chain chain, Tokeniser tokeniser, std::uint32_t length, bool pads)
    : chain_(std::move(chain)), tokeniser_(std::move(tokeniser)), length_(length), pads_(pads) {
  if (length == 0)
    throw_failure(Error(ErrorKind::invalid_argument, "the row length must be >= 1 token, got 0"));
}

Rows Rows::shuffle(std::uint64_t seed) const {
  Rows out = *this;
  out.is_shuffled_ = true;
  out.seed_ = seed;
  return out;
}

Batches Rows::batch(std::uint32_t rows) const {
  if (rows == 0) throw_failure(Error(ErrorKind::invalid_argument, "the batch size must be >= 1, got 0"));
  return {*this, rows};
}

std::string Rows::cache_key() const {
  return key_of({chain_, tokeniser_, length_, pads_},
                find_inputs(chain_.places, chain_.settings.aside).files);
}

Prepared Rows::prepare() const {
  std::string key = cache_key();
  const std::string& bad_records = chain_.settings.aside;
  std::error_code ignored;
  if (!bad_records.empty() && !std::filesystem::exists(bad_records, ignored)) return build(key);
  std::optional<std::string> blob = Shelf().find(key);
  if (!blob) return build(key);
  Prepared cached(*blob);
  text::StatusLine().print(
      fmt::format("data: using {} cached rows of {}; call rebuild() to run the pipeline again", cached.rows(),
                  chain_.places.front()));
  return cached;
}

Prepared Rows::rebuild() const { return build(cache_key()); }

Prepared Rows::build(const std::string& key) const {
  Shelf shelf;
  RowFlow flow(chain_, tokeniser_, length_, pads_);
  RowsWriter writer(length_, tokeniser_.size());
  for (RowList rows = flow.next(); rows.size() > 0; rows = flow.next()) writer.add(rows);
  writer.finish();
  return Prepared(
      shelf.add(flow.report().damaged_files.empty() ? key : key_of_incomplete(key), writer.path()));
}

struct Batches::Iterator::State {
  State(const Rows& rows, std::uint32_t its_size) : size(its_size), seed(rows.seed_) {
    if (rows.is_shuffled_)
      prepared.emplace(rows.prepare());
    else
      flow.emplace(rows.chain_, rows.tokeniser_, rows.length_, rows.pads_);
    rest.length = rows.length_;
  }

  bool next() {
    if (prepared) {
      std::uint64_t begin = number++ * size, end = std::min<std::uint64_t>(begin + size, prepared->rows());
      if (begin >= end) return false;
      batch = prepared->take(order::samples_between(seed, begin, end, prepared->rows()));
      return true;
    }
    while (rest.size() - at < size && !is_over) {
      rest.tokens.erase(rest.tokens.begin(),
                        rest.tokens.begin() + static_cast<std::ptrdiff_t>(at * rest.length));
      rest.used.erase(rest.used.begin(),
                      rest.used.begin() + static_cast<std::ptrdiff_t>(std::exchange(at, 0)));
      RowList more = flow->next();
      is_over = more.size() == 0;
      rest.tokens.insert(rest.tokens.end(), more.tokens.begin(), more.tokens.end());
      rest.used.insert(rest.used.end(), more.used.begin(), more.used.end());
    }
    std::size_t count = std::min<std::size_t>(size, rest.size() - at);
    if (count == 0) return false;
    batch = batch_of(rest, at, count);
    at += count;
    return true;
  }

  std::uint32_t size;
  std::uint64_t seed, number = 0;
  std::optional<Prepared> prepared;
  std::optional<RowFlow> flow;  // else
  RowList rest;                 // that has come, from `at` on
  std::size_t at = 0;
  bool is_over = false;
  Batch batch;
};

const Batch& Batches::Iterator::operator*() const { return state_->batch; }
Batches::Iterator& Batches::Iterator::operator++() {
  if (!state_->next()) state_ = nullptr;
  return *this;
}
Batches::Iterator Batches::begin() const {
  Iterator out;
  out.state_ = std::make_shared<Iterator::State>(rows_, size_);
  return ++out;
}

}  // namespace troupe::data
