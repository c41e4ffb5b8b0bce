// Random numbers that are the same on every machine. They depend only on a seed and a stream number, so there
// is no state to save. The distributions of the standard library differ between implementations.
#pragma once

#include <cstdint>

namespace troupe::sweep {

// The finalizer of SplitMix64 (Steele, Lea, Flood: Fast splittable pseudorandom number generators, 2014).
constexpr std::uint64_t mix(std::uint64_t value) {
  value += 0x9e3779b97f4a7c15;
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}

class Random {
 public:
  // Each value of `what` selects an independent stream.
  explicit constexpr Random(std::uint64_t seed, std::uint64_t what = 0) : state_(mix(seed ^ mix(what))) {}
  constexpr std::uint64_t next() { return mix(state_ += 0x9e3779b97f4a7c15); }
  constexpr double uniform() { return static_cast<double>(next() >> 11) * 0x1p-53; }  // In [0, 1).
  constexpr std::uint32_t below(std::uint32_t n) {
    return static_cast<std::uint32_t>((static_cast<unsigned __int128>(next()) * n) >> 64);
  }
  double normal();

 private:
  std::uint64_t state_;
};

}  // namespace troupe::sweep
