// Which texts are no duplicates: all come by here, in their order, with their digests.
//
// Owner and thread: the flow.
#pragma once

#include <span>
#include <vector>

#include "actors/data/curate/digest_set.h"
#include "troupe/detail/data_chain.h"

namespace troupe::data {

// How many digests a step gives for each text.
std::size_t digests_of(const detail::Step& step);

class Deduplicator {
 public:
  explicit Deduplicator(const std::vector<detail::Step>& steps);
  std::size_t width() const {
    return width_;
  }  // digests of a text, of all steps; 0: there is nothing to deduplicate
  // Whether it is new to each step. Zeros: a step that it has not come to.
  bool passes(std::span<const DigestSet::Digest> digests);

 private:
  struct Step {
    bool is_new(std::span<const DigestSet::Digest> digests);

    detail::Step rule;
    DigestSet seen;         // of near ones: a band, and the number of a text with it, from 1
    MappedBuffer sketches;  // by those numbers
    std::uint64_t texts = 0;
  };
  std::vector<Step> steps_;
  std::size_t width_ = 0;
};

}  // namespace troupe::data
