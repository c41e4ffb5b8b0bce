#include "troupe/blob.h"
#include "actors/support/checked.h"

#include <fmt/core.h>

#include "core/blobs/cluster_blobs.h"
#include "core/s3/bucket.h"
#include "runtime/process/process.h"

namespace troupe {

Blobs::Blobs() : directory_(checked(BlobDirectory::open(checked(blobs_path())))) {}
Blobs::Blobs(const std::string& location)
    : directory_(checked(BlobDirectory::open(s3::is_address(location) ? checked(blobs_path()) : location))) {
  if (s3::is_address(location)) bucket_ = checked(s3::Bucket::open(location));
}

std::string Blobs::add(std::string_view bytes) { return checked(store().add(bytes)); }
std::string Blobs::add_file(const std::string& path) { return checked(store().add_file(path)); }

std::string Blobs::path(const std::string& blob) {
  if (directory_.has(blob)) return directory_.path_of(blob);
  if (bucket_) return directory_.path_of(checked(directory_.add(checked(bucket_->read(blob)))));
  if (!Process::running())
    throw_failure(Error(ErrorKind::not_found, fmt::format("blob {} not found on this machine", blob)));
  checked(ClusterBlobs(directory_).fetch(blob));
  return directory_.path_of(blob);
}

std::string Blobs::read(const std::string& blob) {
  if (bucket_) return checked(bucket_->read(blob));
  (void)path(blob);
  return checked(directory_.read(blob));
}

void Blobs::share(const std::string& name, const std::vector<std::string>& blobs) {
  if (bucket_)
    for (const std::string& blob : blobs) (void)path(blob);
  checked(ClusterBlobs(directory_).share(name, blobs));
}
void Blobs::unshare(const std::string& name) { checked(ClusterBlobs(directory_).unshare(name)); }

void Blobs::bind(const std::string& name, const std::string& blob, const std::optional<std::string>& before,
                 const std::vector<std::string>& needed) {
  checked(store().bind(name, blob, before, needed));
}
std::uint64_t Blobs::collect(const std::vector<std::string>& at_once) {
  return checked(store().collect(at_once));
}
void Blobs::unbind(const std::string& name) { checked(store().unbind(name)); }
std::string Blobs::find(const std::string& name) { return checked(store().find(name)); }
std::vector<std::pair<std::string, std::string>> Blobs::list(const std::string& directory) {
  return checked(store().list(directory));
}

}  // namespace troupe
