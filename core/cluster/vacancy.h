// How far the objects of a draining node have moved. A value.
#pragma once

#include <cstdint>

namespace troupe {

struct Vacancy {
  std::uint64_t left = 0;  // The objects that would be lost if the node stopped now.
  std::uint64_t held = 0;  // The objects that processes on the node still use.

  Vacancy operator+(const Vacancy& other) const { return {left + other.left, held + other.held}; }
};

}  // namespace troupe
