// The steps of a pipeline of records, as values that can be sent to workers.
#pragma once

#include <cstdint>
#include <string>

namespace troupe::data {

// How tokenized records become rows.
enum class Packing : std::uint8_t {
  none,         // One record per row, with padding.
  best_fit,     // Several whole records per row. This changes their order slightly.
  concatenate,  // Full rows; a record can continue in the next row.
};

namespace detail {

enum class RecordStepKind : std::uint8_t {
  function,
  python,
  select,
  drop,
  rename,
  cast,
  condition,
  normalize,
  deduplicate,
  split,
  take,
  tokenize,
  to_messages,
  decontaminate,
  sample,
  shuffle,
  sort,
  texts,  // All steps of a pipeline of texts.
  repartition,
  write
};

struct RecordStep {
  RecordStepKind kind = RecordStepKind::function;
  std::string name;  // For reports.
  std::string settings =
      "{}";  // JSON. With the next two members, it determines the step's output for a block.
  std::uint16_t function = 0;    // The number of a C++ function.
  std::string arguments;         // Its encoded arguments.
  bool runs_on_pool = false;     // True for map_batches.
  std::string placement = "{}";  // JSON. The settings that only the driver uses.
};

}  // namespace detail
}  // namespace troupe::data
