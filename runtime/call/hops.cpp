#include "runtime/call/hops.h"

#include <algorithm>

namespace troupe {

void HopList::grow() {
  auto* larger = new Hop[std::size_t{capacity_} * 2];
  std::copy(begin(), end(), larger);
  delete[] std::exchange(more_, larger);
  capacity_ *= 2;
}

}  // namespace troupe
