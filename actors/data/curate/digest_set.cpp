#include "actors/data/curate/digest_set.h"

#include <algorithm>
#include <utility>

namespace troupe::data {

template <class F>
DigestSet::Digest& DigestSet::place_of(std::uint64_t first, F is_it) const {
  auto places = buffer_.as<Digest>();
  std::size_t at = first & (places.size() - 1);
  while (places[at] != Digest{} && !is_it(places[at])) at = (at + 1) & (places.size() - 1);
  return places[at];
}

void DigestSet::grow() {
  constexpr std::size_t kFirst = 1 << 16;  // bytes
  MappedBuffer old = std::exchange(buffer_, MappedBuffer(std::max(kFirst, 2 * buffer_.as<char>().size())));
  for (const Digest& one : old.as<Digest>())
    if (one != Digest{}) place_of(one[0], [](const Digest&) { return false; }) = one;
}

std::uint64_t DigestSet::second_of(std::uint64_t first) const {
  return size_ == 0 ? 0 : place_of(first, [&](const Digest& one) { return one[0] == first; })[1];
}

bool DigestSet::add(const Digest& digest) {
  if (size_ * 2 >= buffer_.as<Digest>().size()) grow();
  Digest& place = place_of(digest[0], [&](const Digest& one) { return one == digest; });
  if (place != Digest{}) return false;
  place = digest;
  ++size_;
  return true;
}

}  // namespace troupe::data
