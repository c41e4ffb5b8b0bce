// Detects duplicates. It receives the digests of all texts, in their order.
//
// A stage of the run owns it, on one thread.
#pragma once

#include <span>
#include <vector>

#include "actors/data/curate/digest_set.h"
#include "troupe/detail/data_chain.h"

namespace troupe::data {

// Returns the number of digests that a step produces for each text.
std::size_t digests_of(const detail::Step& step);

class Deduplicator {
 public:
  explicit Deduplicator(const std::vector<detail::Step>& steps);
  std::size_t width() const {
    return width_;
  }  // The digests per text over all steps, or 0 if no step deduplicates.
  // Returns whether the text is new to every step. A zero digest marks a step that the text did not reach.
  bool passes(std::span<const DigestSet::Digest> digests);

 private:
  struct Step {
    bool is_new(std::span<const DigestSet::Digest> digests);

    detail::Step rule;
    DigestSet seen;         // For near duplicates, pairs of a band's hash and a text's number, from 1.
    MappedBuffer sketches;  // Indexed by those numbers.
    std::uint64_t texts = 0;
  };
  std::vector<Step> steps_;
  std::size_t width_ = 0;
};

}  // namespace troupe::data
