#include "actors/data/curate/digest_set.h"

#include <algorithm>
#include <utility>

namespace troupe::data {

template <class F>
DigestSet::Digest& DigestSet::find_slot(std::uint64_t first, F matches) const {
  auto slots = buffer_.as<Digest>();
  std::size_t at = first & (slots.size() - 1);
  while (slots[at] != Digest{} && !matches(slots[at])) at = (at + 1) & (slots.size() - 1);
  return slots[at];
}

void DigestSet::grow() {
  constexpr std::size_t kInitialBytes = 1 << 16;
  MappedBuffer old =
      std::exchange(buffer_, MappedBuffer(std::max(kInitialBytes, 2 * buffer_.as<char>().size())));
  for (const Digest& one : old.as<Digest>())
    if (one != Digest{}) find_slot(one[0], [](const Digest&) { return false; }) = one;
}

std::uint64_t DigestSet::second_of(std::uint64_t first) const {
  return size_ == 0 ? 0 : find_slot(first, [&](const Digest& one) { return one[0] == first; })[1];
}

bool DigestSet::add(const Digest& digest) {
  if (size_ * 2 >= buffer_.as<Digest>().size()) grow();
  Digest& slot = find_slot(digest[0], [&](const Digest& one) { return one == digest; });
  if (slot != Digest{}) return false;
  slot = digest;
  ++size_;
  return true;
}

}  // namespace troupe::data
