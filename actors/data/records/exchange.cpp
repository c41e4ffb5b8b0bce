#include "actors/data/records/exchange.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <queue>
#include <utility>

#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/partition.h"
#include "actors/data/steps/table_steps.h"

namespace troupe::data {
namespace {

// Runs and partitions grow with the square root of the data, so that their slices do not become too small.
constexpr double kMinRunBytes = 16 << 20, kMinSliceBytes = 128 << 10;
constexpr double kBytesForEstimate = 128 << 20;
constexpr double kBytesPerRowTag = sizeof(RowTag);
constexpr std::size_t kMaxSamples = 4096;

class Exchange final : public PieceSource {
 public:
  Exchange(StreamPointer input, const detail::RecordStep& step, std::unique_ptr<BlockQueue> copying,
           std::uint64_t min_partitions, bool is_plain, bool follows_reading, StepCounts counts)
      : input_(std::move(input)),
        options_(parse_json(step.placement)),
        order_(step.kind == detail::RecordStepKind::sort ? step.settings : ""),
        queue_(std::move(copying)),
        min_partitions_(min_partitions),
        is_plain_(is_plain),
        starts_early_(follows_reading && order_.empty() && !is_sample()),
        counts_(counts) {
    digest_.add(step.placement).add(order_);
  }

  std::optional<Next> next() override {
    if (input_) {
      collect();
      if (!partitioning_ && rows_.rows > 0) plan(1);
      partition();
      while (queue_->size() > 0) add_slices(take_result());
    }
    for (; !partitions_.empty(); partitions_.pop_front()) {
      if (partitions_.front().empty()) continue;
      Next next{{Piece::Source::slices}, digest_.add(partitions_.size()).end()};
      next.piece.slices = std::exchange(partitions_.front(), {});
      for (const ObjectSlice<char>& slice : next.piece.slices)
        next.piece.bytes += static_cast<double>(slice.size());
      next.piece.order = order_;
      next.piece.is_whole = keeps_groups();
      return next;
    }
    return std::nullopt;
  }

 private:
  struct Sample {
    std::string keys;
    std::uint64_t position = 0;  // Of its block's first row.
  };

  bool keeps_groups() const { return options_.value("keeps_groups", false); }
  bool is_sample() const { return options_.contains("count"); }
  Keying keying_at(std::uint64_t position) const {
    bool is_full = is_sample() && smallest_keys_.size() == options_["count"];
    return {options_.value("seed", std::uint64_t{0}), position, is_full ? smallest_keys_.top() : UINT64_MAX};
  }

  void collect() {
    std::uint64_t position = 0;
    while (std::optional<Block> block = input_->next()) {
      digest_.add(block->rows.digest());
      if (order_.empty()) counts_->input += block->rows.rows;
      for (std::string& keys : block->samples) add_sample({std::move(keys), position});
      const std::uint64_t first = std::exchange(position, position + block->rows.rows);
      is_sample() ? keep_candidates(std::move(block->rows), first) : rows_.add(block->rows);
      if (starts_early_) partition_early();
    }
    input_.reset();
    while (is_sample() && queue_->size() > 0) rows_.add(take_result().rows);
    if (order_.empty()) counts_->output = is_sample() ? smallest_keys_.size() : position;
  }

  // A shuffle needs only an estimate of its size, so its input need not wait on the disks of the stores.
  void partition_early() {
    const Report& report = counts_.report_builder->report();
    const bool is_reading = report.bytes > 0 && 2 * report.bytes < report.all_bytes;
    if (!partitioning_ && is_reading && rows_.bytes >= kBytesForEstimate)
      plan(static_cast<double>(report.bytes) / static_cast<double>(report.all_bytes));
    if (partitioning_ && tagged_bytes() >= run_bytes_) partition();
  }

  void add_sample(Sample sample) {
    if (seen_samples_++ % sample_stride_ == 0) samples_.push_back(std::move(sample));
    if (samples_.size() < kMaxSamples) return;
    sample_stride_ *= 2;
    std::erase_if(samples_, [is_odd = true](const Sample&) mutable { return is_odd = !is_odd; });
  }

  // A sample leaves out each row that `count` earlier ones precede in the random order.
  void keep_candidates(Selection rows, std::uint64_t first) {
    const auto count = options_["count"].get<std::uint64_t>(), seed = keying_at(0).seed;
    bool has_candidates = false;
    for (std::uint64_t i = 0; i < rows.rows; ++i) {
      const std::uint64_t key = random_key(seed, first + i);
      if (smallest_keys_.size() == count && key >= smallest_keys_.top()) continue;
      if (smallest_keys_.size() == count) smallest_keys_.pop();
      smallest_keys_.push(key);
      has_candidates = true;
    }
    if (!has_candidates) return;
    while (!queue_->has_capacity()) rows_.add(take_result().rows);
    queue_->push({.rows = std::move(rows), .keying = keying_at(first)});
  }

  Block take_result() {
    Block block = queue_->pop();
    counts_.add_seconds(block.seconds.at(0));
    return block;
  }

  // Returns the position of the block that each boundary is from.
  std::vector<std::uint64_t> choose_boundaries(Partitioning& partitioning) {
    RowSet keys(is_plain_);
    std::vector<std::uint64_t> positions, chosen_positions;
    for (Sample& sample : std::exchange(samples_, {})) {
      keys.add_encoded(Buffer::of(std::move(sample.keys)));
      positions.resize(keys.size(), sample.position);
    }
    const std::vector<std::size_t> order = sorted_order(keys, parse_json(order_));
    std::vector<std::size_t> chosen;
    for (std::uint64_t i = 1; i < partitioning.count; ++i) {
      chosen.push_back(order[i * order.size() / partitioning.count]);
      chosen_positions.push_back(positions[chosen.back()]);
    }
    keys.pick(chosen).store(SIZE_MAX / 2, partitioning.boundaries);
    return chosen_positions;
  }

  double tagged_bytes() const { return rows_.bytes + kBytesPerRowTag * static_cast<double>(rows_.rows); }

  // The rows so far are this share of all.
  void plan(double share) {
    const double total = tagged_bytes() / share;
    run_bytes_ = std::max(kMinRunBytes, std::sqrt(total * kMinSliceBytes));
    const auto runs = static_cast<std::uint64_t>(std::ceil(total / run_bytes_));
    const auto rows = static_cast<std::uint64_t>(static_cast<double>(rows_.rows) / share);
    partitioning_ = {std::min(std::max(runs, min_partitions_), rows), keying_at(0).max_key};
    if (!order_.empty()) boundary_positions_ = choose_boundaries(*partitioning_);
    partitions_.resize(partitioning_->count);
    digest_.add(partitioning_->count);
  }

  void partition() {
    if (rows_.rows == 0) return;
    const auto runs = static_cast<std::uint64_t>(std::max(tagged_bytes() / run_bytes_, 1.0));
    const std::uint64_t rows_per_run = (rows_.rows + runs - 1) / runs;
    std::deque<Selection> all_runs;
    for (SelectionReader reader(std::exchange(rows_, {})); reader.left() > 0;)
      reader.move_to(&all_runs.emplace_back(), std::min(rows_per_run, reader.left()));
    for (; !all_runs.empty(); all_runs.pop_front()) {
      while (!queue_->has_capacity()) add_slices(take_result());
      Piece piece{.bytes = all_runs.front().bytes,
                  .rows = std::move(all_runs.front()),
                  .order = order_,
                  .partitioning = partitioning_};
      if (order_.empty() && !is_sample()) piece.keying = keying_at(partitioned_rows_);
      if (!keeps_groups()) piece.partitioning->earlier = earlier_than(boundary_positions_, partitioned_rows_);
      partitioned_rows_ += piece.rows.rows;
      queue_->push(std::move(piece));
    }
  }

  static std::vector<std::uint8_t> earlier_than(const std::vector<std::uint64_t>& positions,
                                                std::uint64_t run) {
    std::vector<std::uint8_t> is_earlier(positions.size());
    std::ranges::transform(positions, is_earlier.begin(),
                           [&](std::uint64_t position) { return position < run; });
    return is_earlier;
  }

  void add_slices(const Block& block) {
    for (std::size_t i = 0; i < block.slices.size(); ++i)
      if (block.slices[i].size() > 0) partitions_[i].push_back(block.slices[i]);
  }

  StreamPointer input_;
  const Record options_;
  const std::string order_;
  std::unique_ptr<BlockQueue> queue_;
  std::uint64_t min_partitions_;
  bool is_plain_, starts_early_;
  StepCounts counts_;
  Hash digest_;
  Selection rows_;  // Those that no task has got yet.
  std::optional<Partitioning> partitioning_;
  std::vector<std::uint64_t> boundary_positions_;
  double run_bytes_ = 0;
  std::uint64_t partitioned_rows_ = 0;
  std::priority_queue<std::uint64_t> smallest_keys_;
  std::vector<Sample> samples_;
  std::size_t seen_samples_ = 0, sample_stride_ = 1;
  std::deque<std::vector<ObjectSlice<char>>> partitions_;
};

}  // namespace

std::unique_ptr<PieceSource> exchange_rows(StreamPointer input, const detail::RecordStep& step,
                                           std::unique_ptr<BlockQueue> copying, std::uint64_t min_partitions,
                                           bool is_plain, bool follows_reading, StepCounts counts) {
  return std::make_unique<Exchange>(std::move(input), step, std::move(copying), min_partitions, is_plain,
                                    follows_reading, counts);
}

}  // namespace troupe::data
