// Columns in Arrow's C data interface (https://arrow.apache.org/docs/format/CDataInterface.html), which every
// Arrow library can import and export without a copy. Troupe links none of them.
//
//   troupe::data::ArrowBatch Model::predict(troupe::data::ArrowBatch batch) {
//     auto input = arrow::ImportRecordBatch(&batch.array, &batch.schema).ValueOrDie();
//     troupe::data::ArrowBatch result;
//     ARROW_CHECK_OK(arrow::ExportRecordBatch(*scores_of(*input), &result.array, &result.schema));
//     return result;
//   }
//
// A batch has one owner, on any thread. Its buffers are read-only, and stay valid until it is released.
#pragma once

#include <cstdint>
#include <utility>

#include "troupe/detail/library_abi.h"

// The interface prescribes this guard, so that several libraries can declare its structs.
#ifndef ARROW_C_DATA_INTERFACE
#define ARROW_C_DATA_INTERFACE

#define ARROW_FLAG_DICTIONARY_ORDERED 1
#define ARROW_FLAG_NULLABLE 2
#define ARROW_FLAG_MAP_KEYS_SORTED 4

struct ArrowSchema {
  const char *format, *name, *metadata;
  std::int64_t flags, n_children;
  ArrowSchema** children;
  ArrowSchema* dictionary;
  void (*release)(ArrowSchema*);
  void* private_data;
};

struct ArrowArray {
  std::int64_t length, null_count, offset, n_buffers, n_children;
  const void** buffers;
  ArrowArray** children;
  ArrowArray* dictionary;
  void (*release)(ArrowArray*);
  void* private_data;
};

#endif

namespace troupe::data {

// A record batch, which is a struct array whose children are the columns. The destructor releases what has
// not been moved out of it.
class ArrowBatch {
 public:
  ArrowBatch() = default;
  ArrowBatch(ArrowBatch&& other) noexcept
      : schema(std::exchange(other.schema, {})), array(std::exchange(other.array, {})) {}
  ArrowBatch& operator=(ArrowBatch&& other) noexcept {
    std::swap(schema, other.schema);
    std::swap(array, other.array);
    return *this;
  }
  ~ArrowBatch() {
    if (array.release != nullptr) array.release(&array);
    if (schema.release != nullptr) schema.release(&schema);
  }

  ArrowSchema schema{};
  ArrowArray array{};
};

}  // namespace troupe::data
