#include "runtime/environment/upload.h"

#include <chrono>
#include <filesystem>
#include <thread>

#include "core/base/backoff.h"
#include "core/base/throws_error.h"
#include "core/blobs/cluster_blobs.h"
#include "core/blobs/directory_listing.h"

namespace troupe {
namespace {

constexpr auto kHeadOutageTimeout = std::chrono::seconds(60);

// Returns the blob's path.
std::string fetch_blob_here(const UploadCopy& copy, const BlobDirectory& cache, const std::string& blob) {
  auto deadline = std::chrono::steady_clock::now() + kHeadOutageTimeout;
  Backoff backoff(std::chrono::milliseconds(100), std::chrono::milliseconds(2000));
  while (!cache.has(blob)) {
    if (copy.is_canceled && copy.is_canceled())
      throw ThrowsError(Error(ErrorKind::cancelled, "the download was canceled or timed out"));
    auto fetched = ClusterBlobs(cache, copy.head).fetch(blob);
    if (fetched) break;
    if (fetched.error().kind != ErrorKind::unavailable || std::chrono::steady_clock::now() >= deadline)
      throw ThrowsError(fetched.error());
    std::this_thread::sleep_for(backoff.next());
  }
  return cache.path_of(blob);
}

}  // namespace

Result<void> copy_upload(const UploadCopy& copy) try {
  auto path = blobs_path();
  if (!path) return path.error();
  auto cache = BlobDirectory::open(*path);
  if (!cache) return cache.error();
  auto locate = [&](const std::string& blob) { return fetch_blob_here(copy, *cache, blob); };
  locate(copy.tree);
  auto listing = cache->read(copy.tree);
  if (!listing) return listing.error();
  std::filesystem::create_directories(copy.partial);
  if (auto unpacked = unpack_listing(*listing, locate, copy.partial); !unpacked) return unpacked;
  std::filesystem::rename(copy.partial, copy.directory);
  return {};
} catch (const ThrowsError& failure) {
  return failure.error();
} catch (const std::exception& failure) {
  return Error(ErrorKind::unavailable, failure.what());
}

}  // namespace troupe
