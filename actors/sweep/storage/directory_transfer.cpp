#include "actors/sweep/storage/directory_transfer.h"

#include <filesystem>

#include "actors/support/directories/tree.h"

namespace troupe::sweep {

std::string DirectoryTransfer::name() const {
  return "sweeps/" + std::to_string(std::hash<std::string>()(sweep_));
}

std::string DirectoryTransfer::send_program(const std::string& directory) const {
  auto results = std::filesystem::relative(sweep_, directory);
  if (results.parent_path().filename() == "sweeps") results = results.parent_path();
  Blobs blobs;
  directories::Tree tree = directories::pack(blobs, directory, results.string());
  blobs.share(name() + "/program", tree.blobs);
  return tree.blob;
}

std::string DirectoryTransfer::send_trial(std::uint32_t trial, const std::string& directory) const {
  if (!std::filesystem::exists(directory)) return {};
  Blobs blobs;
  directories::Tree tree = directories::pack_all(blobs, directory);
  blobs.share(name() + "/" + std::to_string(trial), tree.blobs);
  return tree.blob;
}

void DirectoryTransfer::receive_trial(std::uint32_t trial, const std::string& archive_blob,
                                      const std::string& directory) const {
  if (archive_blob.empty()) return;
  Blobs blobs;
  // Deleted files must not reappear, and the old files stay until the new ones are complete.
  std::string staging = directory + ".new";
  std::filesystem::remove_all(staging);
  std::filesystem::create_directories(staging + "/files");
  directories::unpack(blobs, archive_blob, staging);
  std::filesystem::remove_all(directory);
  std::filesystem::rename(staging, directory);
  blobs.unshare(name() + "/" + std::to_string(trial));
}

void DirectoryTransfer::drop_all() const {
  Blobs blobs;
  blobs.unshare(name());
  blobs.collect();
}

}  // namespace troupe::sweep
