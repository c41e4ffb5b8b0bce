#include "troupe/blob.h"

#include <fmt/core.h>

#include "core/blobs/cluster_blobs.h"
#include "core/s3/bucket.h"
#include "runtime/process/process.h"
#include "troupe/errors.h"

namespace troupe {
namespace {

template <class T>
T value(Result<T> result) {
  if (!result) throw_failure(result.error());
  return std::move(*result);
}

void throw_if_failed(const Result<void>& result) {
  if (!result) throw_failure(result.error());
}

}  // namespace

Blobs::Blobs() : folder_(value(BlobFolder::open(value(blobs_path())))) {}
Blobs::Blobs(const std::string& place)
    : folder_(value(BlobFolder::open(s3::is_address(place) ? value(blobs_path()) : place))) {
  if (s3::is_address(place)) far_ = value(s3::Bucket::open(place));
}

std::string Blobs::add(std::string_view bytes) { return value(store().add(bytes)); }
std::string Blobs::add_file(const std::string& path) { return value(store().add_file(path)); }

std::string Blobs::path(const std::string& blob) {
  if (folder_.has(blob)) return folder_.path_of(blob);
  if (far_) return folder_.path_of(value(folder_.add(value(far_->read(blob)))));
  if (!Process::running())
    throw_failure(Error(ErrorKind::not_found, fmt::format("blob {} not found on this machine", blob)));
  throw_if_failed(ClusterBlobs(folder_).fetch(blob));
  return folder_.path_of(blob);
}

std::string Blobs::read(const std::string& blob) {
  if (far_) return value(far_->read(blob));
  (void)path(blob);
  return value(folder_.read(blob));
}

void Blobs::share(const std::string& name, const std::vector<std::string>& blobs) {
  if (far_)
    for (const std::string& blob : blobs) (void)path(blob);
  throw_if_failed(ClusterBlobs(folder_).share(name, blobs));
}
void Blobs::unshare(const std::string& name) { throw_if_failed(ClusterBlobs(folder_).unshare(name)); }

void Blobs::bind(const std::string& name, const std::string& blob, const std::optional<std::string>& before,
                 const std::vector<std::string>& needed) {
  throw_if_failed(store().bind(name, blob, before, needed));
}
std::uint64_t Blobs::collect(const std::vector<std::string>& at_once) {
  return value(store().collect(at_once));
}
void Blobs::unbind(const std::string& name) { throw_if_failed(store().unbind(name)); }
std::string Blobs::find(const std::string& name) { return value(store().find(name)); }
std::vector<std::pair<std::string, std::string>> Blobs::list(const std::string& folder) {
  return value(store().list(folder));
}

}  // namespace troupe
