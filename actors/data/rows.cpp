// <troupe/data.h>: cached and streamed rows, and their batches.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "actors/data/cache/dataset_cache.h"
#include "actors/data/fingerprint/hash.h"
#include "actors/data/records/record_run.h"
#include "actors/data/rows/batch_tensors.h"
#include "actors/data/rows/rows_file.h"
#include "actors/support/checked.h"
#include "troupe/data.h"
#include "troupe/order.h"

namespace troupe::data {
namespace {

// Packs the texts of a pipeline into rows.
class RowFlow {
 public:
  RowFlow(RecordRun& run, Packer packer) : run_(run), packer_(std::move(packer)) {}
  // Returns more rows, or none at the end.
  RowList next() {
    while (!is_over_ && packer_.tokens() < kTokensPerCall) {
      if (text_ < block_.ends.size()) {
        std::uint64_t begin = text_ == 0 ? 0 : block_.ends[text_ - 1];
        packer_.add(std::span(block_.tokens).subspan(begin, block_.ends[text_++] - begin));
      } else if (packer_.tokens() > 0) {
        break;  // The next block may take a long time.
      } else if (auto block = run_.next()) {
        block_ = std::move(*block);
        text_ = 0;
      } else {
        is_over_ = true;
        packer_.finish();
      }
    }
    return packer_.take();
  }

 private:
  static constexpr std::size_t kTokensPerCall = 1 << 14;  // A padded block could take gigabytes.

  RecordRun& run_;
  Packer packer_;
  Block block_;
  std::size_t text_ = 0;  // The index of the next text in the block.
  bool is_over_ = false;
};

}  // namespace

Rows::Rows(detail::Chain chain, Tokenizer tokenizer, std::uint32_t length, bool pads)
    : chain_(std::move(chain)), tokenizer_(std::move(tokenizer)), length_(length), pads_(pads) {
  if (length == 0) throw_invalid("the row length must be >= 1 token, got 0");
}

Rows Rows::shuffle(std::uint64_t seed) const {
  Rows out = *this;
  out.is_shuffled_ = true;
  out.seed_ = seed;
  return out;
}

Batches Rows::batch(std::uint32_t rows) const {
  if (rows == 0) throw_invalid("the batch size must be >= 1, got 0");
  return {*this, rows};
}

Prepared Rows::prepare() const { return build(true); }
Prepared Rows::rebuild() const { return build(false); }

Prepared Rows::build(bool may_use_cache) const {
  const detail::Settings& settings = chain_.settings;
  detail::RecordPipeline pipeline = pipeline_of_texts(chain_);
  std::string key = Hash()
                        .add(key_of_text_steps(pipeline, tokenizer_.json()))
                        .add(settings)
                        .add(settings.is_strict)
                        .add(settings.max_dropped_fraction)
                        .add(pipeline.inputs.files)
                        .add(length_)
                        .add(pads_)
                        .end();
  DatasetCache dataset_cache;
  // The file of bad records is written from the cached blocks.
  if (may_use_cache && settings.aside.empty())
    if (auto cached = dataset_cache.find(key, chain_.places.front())) return *cached;
  BlockCache cache(may_use_cache ? BlockCache::Mode::reuse : BlockCache::Mode::replace);
  RecordRun run(std::move(pipeline), &cache, tokenizer_.json());
  RowFlow row_flow(run, {length_, tokenizer_.eos_id(), pads_});
  RowsWriter writer(length_, tokenizer_.size());
  for (RowList rows = row_flow.next(); rows.size() > 0; rows = row_flow.next()) writer.add(rows);
  writer.finish();
  return dataset_cache.add(key, writer.path(), run.history());
}

struct Batches::Iterator::State {
  State(const Rows& rows, std::uint32_t its_size) : size(its_size), seed(rows.seed_) {
    if (rows.is_shuffled_) {
      prepared.emplace(rows.prepare());
    } else {
      blocks.emplace(pipeline_of_texts(rows.chain_), nullptr, rows.tokenizer_.json());
      flow.emplace(*blocks, Packer(rows.length_, rows.tokenizer_.eos_id(), rows.pads_));
    }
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
  std::optional<RecordRun> blocks;  // Used if the dataset is not prepared.
  std::optional<RowFlow> flow;
  RowList rest;  // The rows from `at` on have not been returned yet.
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
