// The head keeps a copy of the resources for each bundle of a gang or a job, so a small request could exhaust
// its memory without these limits. Pure and thread-safe.
#pragma once

#include <fmt/core.h>

#include <cstddef>

#include "core/base/error.h"
#include "core/base/resources.h"

namespace troupe::gcs {

inline constexpr std::size_t kMaxBundleBytes = std::size_t{64} << 20;  // This is for one gang or job.
inline constexpr std::size_t kMaxArrayBundleBytes = std::size_t{512} << 20;

inline std::size_t bundle_bytes(const Resources& resources, std::size_t count) {
  std::size_t bytes = 0;
  for (const auto& amount : resources.all()) bytes += sizeof amount + amount.first.size();
  return bytes * count;
}

inline Error too_many_bundle_bytes(std::size_t bytes) {
  return {ErrorKind::invalid_argument,
          fmt::format(
              "the resources and labels of all bundles must take at most {}MiB, got at least {} bytes; use "
              "fewer or shorter names",
              kMaxBundleBytes >> 20, bytes)};
}

}  // namespace troupe::gcs
