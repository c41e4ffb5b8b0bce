// The steps of a chain, taken with one record after the other.
//
// Owner and thread: whoever makes a block. What a step throws makes its record a broken one.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "actors/data/steps/block.h"

namespace troupe::data {

class Steps {
 public:
  // `are_texts`: all records are known to be UTF-8 without a byte 0. `tried`, if any, is the last step: what
  // it cannot take is broken.
  Steps(const std::vector<detail::Step>& steps, bool are_texts, const Tokeniser* tried);
  void take(RawRecord& record, Block& out);  // as text

 private:
  bool is_wanted(std::string& text);
  void add(Block& out);

  struct Step : detail::Step {
    detail::Apply apply;  // Set for a function without arguments.
    detail::Bound bound;  // Set for a function with arguments.
  };
  std::vector<Step> steps_;
  bool are_texts_;
  const Tokeniser* tried_;
  std::size_t width_ = 0;  // digests of a text
  std::vector<Digest> digests_;
};

}  // namespace troupe::data
