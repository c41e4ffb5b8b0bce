// Applies the steps of a pipeline to one record at a time.
//
// The caller owns it, on one thread. An exception from a step marks the record as malformed, and the driver
// decides whether the run fails.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"

namespace troupe::data {

class Steps {
 public:
  // `are_texts` is true if all records are known to be UTF-8 without null bytes. If `tried` is set, it
  // encodes each result, and a record that it rejects is malformed.
  Steps(const std::vector<detail::Step>& steps, bool are_texts, const Tokenizer* tried);
  void take(RawRecord& record, Block& out);  // Appends the result as text.

 private:
  bool is_wanted(std::string& text);
  void add(Block& out);

  struct Step : detail::Step {
    detail::Bound bound;  // Set for a function.
  };
  std::vector<Step> steps_;
  bool are_texts_;
  const Tokenizer* tried_;
  std::size_t width_ = 0;  // The digests per text.
  std::vector<Digest> digests_;
};

}  // namespace troupe::data
