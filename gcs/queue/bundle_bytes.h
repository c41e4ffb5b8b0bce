// Pure and thread-safe.
#pragma once

#include <cstddef>

#include "core/base/resources.h"

namespace troupe::gcs {

// The head keeps a copy of the resources for each bundle of a gang or a job, so a small request could
// otherwise exhaust its memory.
inline constexpr std::size_t kMaxBundleBytes = std::size_t{64} << 20;
inline constexpr const char* kTooManyBundleBytes =
    "the names of the resources and labels must take at most 64MiB in all bundles together";

inline std::size_t bundle_bytes(const Resources& resources, std::size_t count) {
  std::size_t bytes = 0;
  for (const auto& amount : resources.all()) bytes += sizeof amount + amount.first.size();
  return bytes * count;
}

}  // namespace troupe::gcs
