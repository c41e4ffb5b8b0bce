// The stages of a running pipeline of records. Each stage pulls blocks from the previous one, which gives
// backpressure. One thread uses them. Errors: as SourceBlocks and BlockQueue.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "actors/data/run/block_queue.h"

namespace troupe::data {

class SharedPass;

class RecordStream {
 public:
  virtual ~RecordStream() = default;
  RecordStream() = default;
  RecordStream(const RecordStream&) = delete;
  RecordStream& operator=(const RecordStream&) = delete;
  virtual std::optional<Block> next() = 0;  // A block can be empty. Returns nothing at the end.
};
using StreamPointer = std::unique_ptr<RecordStream>;

// The entry of a step in the report of a run.
struct StepCounts {
  StepReport* operator->() const { return &report_builder->report().steps[index]; }
  void add_seconds(double seconds) const { report_builder->history().seconds.at(index) += seconds; }

  ReportBuilder* report_builder = nullptr;
  std::size_t index = 0;
};

// The stages below run in the driver, and only select rows.

StreamPointer stream_of(std::vector<Selection> blocks);
// These apply a step whose digests are in the blocks. Unless `shared` is null, it receives the pass, whose
// validation rows `copying` separates from the others.
StreamPointer drop_duplicate_texts(StreamPointer input, const std::vector<detail::Step>& steps,
                                   Report& report);
StreamPointer drop_duplicates(StreamPointer input, const detail::RecordStep& step, StepCounts counts);
StreamPointer select_side(StreamPointer input, const detail::RecordStep& step, StepCounts counts,
                          std::shared_ptr<SharedPass> shared, std::string key,
                          std::unique_ptr<BlockQueue> copying);
bool is_validation_side(const detail::RecordStep& step);
StreamPointer take_fraction(StreamPointer input, double fraction, std::uint64_t seed, StepCounts counts);
StreamPointer take_first(StreamPointer input, std::uint64_t count, StepCounts counts);
StreamPointer repartition(StreamPointer input, std::uint64_t blocks, StepCounts counts);
// `open` starts the input with an index, and is called again to repeat it.
StreamPointer join_streams(std::function<StreamPointer(std::size_t)> open, std::size_t count,
                           StepCounts counts);
StreamPointer mix_streams(std::function<StreamPointer(std::size_t)> open, const std::vector<double>& weights,
                          bool repeats, StepCounts counts);

}  // namespace troupe::data
