// Lets both sides of a split come from one pass over the steps before it. A second pass could put a record on
// the other side, because functions need not be deterministic. The run of one side therefore keeps the
// validation records in the object stores, and a validation run keeps the training records too.
//
// The pipelines of both sides share a SharedPass, which is thread-safe.
#pragma once

#include <array>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "actors/data/records/record_stream.h"

namespace troupe::data {

struct Pass {
  std::string key;          // Identifies the steps through the split, and their inputs.
  RunHistory history = {};  // Through the split.
  std::array<std::vector<Selection>, 2> sides = {};  // Train and validation.
};

class SharedPass {
 public:
  void set(std::shared_ptr<const Pass> pass, bool is_validation);
  // Returns the last complete pass if it has this key and the other side has used it, or else null.
  std::shared_ptr<const Pass> find(const std::string& key, bool is_validation) const;
  void note_use(bool is_validation);

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Pass> pass_;
  bool is_used_[2] = {};  // By train and validation.
};

}  // namespace troupe::data
