#include "actors/data/curate/deduplicator.h"

#include <algorithm>
#include <utility>

#include "actors/data/curate/near_duplicates.h"

namespace troupe::data {

std::size_t digests_of(const detail::Step& step) {
  if (step.kind == detail::StepKind::deduplicate) return 1;
  return step.kind == detail::StepKind::near ? digests_of_sketch(step.bands) : 0;
}

Deduplicator::Deduplicator(const std::vector<detail::Step>& steps) {
  for (const detail::Step& step : steps) {
    if (digests_of(step) == 0) continue;
    steps_.push_back({step, {}, {}});
    width_ += digests_of(step);
  }
}

bool Deduplicator::Step::is_new(std::span<const Digest> digests) {
  if (rule.kind == detail::StepKind::deduplicate) return seen.add(digests[0]);
  Sketch sketch = sketch_in(digests);
  // Boilerplate such as a license can put millions of texts in one band, so only a few are compared.
  constexpr std::uint64_t kMaxTextsPerBand = 8;
  std::uint64_t free[kHashes], *end = free;
  for (std::uint32_t band = 0; band < rule.bands; ++band) {
    for (std::uint64_t i = 0; i < kMaxTextsPerBand; ++i) {
      std::uint64_t key = band_in(digests, band) + i, other = seen.second_of(key);
      if (other == 0) {
        *end++ = key;
        break;
      }
      if (equal_hashes(sketch, sketches.as<Sketch>()[other]) >= rule.equal) return false;
    }
  }
  if (++texts >= sketches.as<Sketch>().size()) {
    MappedBuffer old = std::exchange(sketches, MappedBuffer(2 * texts * sizeof(Sketch)));
    std::ranges::copy(old.as<Sketch>(), sketches.as<Sketch>().begin());
  }
  sketches.as<Sketch>()[texts] = sketch;
  for (std::uint64_t key : std::span(free, end)) seen.add({key, texts});
  return true;
}

bool Deduplicator::passes(std::span<const DigestSet::Digest> digests) {
  for (Step& step : steps_) {
    auto own = digests.subspan(0, digests_of(step.rule));
    digests = digests.subspan(own.size());
    if (own[0] == DigestSet::Digest{}) return true;
    if (!step.is_new(own)) return false;
  }
  return true;
}

}  // namespace troupe::data
