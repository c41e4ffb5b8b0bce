#include "actors/python/native/uploaded_directory.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cstdint>
#include <filesystem>
#include <utility>

#include "core/auth/random.h"
#include "core/base/log.h"
#include "core/blobs/cluster_blobs.h"
#include "core/blobs/upload_name.h"
#include "troupe/errors.h"

namespace troupe::python {
namespace {

std::string new_upload_name() {
  std::array<std::uint8_t, 16> random{};
  if (auto drawn = random_bytes(random); !drawn) throw_failure(drawn.error());
  return fmt::format("{}{:02x}", kUploadNamePrefix, fmt::join(random, ""));
}

// troupe/_environment.py has already chosen the files of a directory that it has assembled.
directories::Tree pack_upload(Blobs& blobs, const std::string& path) {
  return std::filesystem::exists(path + "/.troupe_modules") ? directories::pack_all(blobs, path)
                                                            : directories::pack(blobs, path);
}

Result<BlobDirectory> open_local_blobs() {
  auto path = blobs_path();
  if (!path) return path.error();
  return BlobDirectory::open(*path);
}

}  // namespace

UploadedDirectory::UploadedDirectory(const std::string& path)
    : tree_(pack_upload(blobs_, path)), name_(new_upload_name()) {
  if (tree_.outside_links.empty()) return;
  log(Level::warning,
      fmt::format("working_dir has symbolic links that point outside it, such as {}; their targets are not "
                  "uploaded",
                  tree_.outside_links.front()));
}

void UploadedDirectory::share(std::optional<std::string> head) {
  auto local = open_local_blobs();
  if (!local) throw_failure(local.error());
  head_ = std::move(head);
  auto shared = ClusterBlobs(*local, head_).share(name_, tree_.blobs);
  if (shared) return;
  unshare();
  throw_failure(Error(shared.error().kind, "cannot upload working_dir: " + shared.error().message));
}

void UploadedDirectory::unshare() {
  auto local = open_local_blobs();
  if (!local) return;
  if (auto removed = ClusterBlobs(*local, head_).unshare(name_); !removed)
    log(Level::warning,
        fmt::format("cannot remove the upload {} from the head: {}", name_, removed.error().message));
}

}  // namespace troupe::python
