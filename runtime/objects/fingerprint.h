// Hashes the bytes of an object when it is sealed, so that a recomputed object can be compared with the lost
// one. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>

namespace troupe {

// The result is never 0. Reading all of a large object takes about as long as writing it, so by default only
// samples are hashed.
std::uint32_t fingerprint_bytes(const std::byte* bytes, std::uint64_t size);
// From now on, this process hashes all bytes. Workers of functions call it, because their results are
// recomputed by default.
void fingerprint_whole_objects();

}  // namespace troupe
