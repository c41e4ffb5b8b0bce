// Shuffles and sorts by exchanging rows between tasks, so that no row passes through the driver.
//
// The driver collects the references of its whole input, and cuts it into runs. A task divides each run into
// partitions, which are ranges of random keys or lie between sampled boundaries. Each piece of the result
// has the slices of one partition, which the task that opens it puts in order. Threads and errors: as
// RecordStream.
#pragma once

#include <cstdint>
#include <memory>

#include "actors/data/records/grouping.h"

namespace troupe::data {

// `step` is a shuffle, or a sort whose samples are in the blocks. The tasks run with the plan and the
// placement of `copying`, which has no steps. Small inputs get `min_partitions`. `follows_reading` says that
// the run's progress through its files is also that of the input.
std::unique_ptr<PieceSource> exchange_rows(StreamPointer input, const detail::RecordStep& step,
                                           std::unique_ptr<BlockQueue> copying, std::uint64_t min_partitions,
                                           bool is_plain, bool follows_reading, StepCounts counts);

}  // namespace troupe::data
