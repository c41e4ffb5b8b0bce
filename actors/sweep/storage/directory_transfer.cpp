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

void DirectoryTransfer::receive_trial(std::uint32_t trial, const std::string& parcel,
                                      const std::string& directory) const {
  if (parcel.empty()) return;
  Blobs blobs;
  // What the trial has removed does not come back, and what it had stays until all is here.
  std::string aside = directory + ".new";
  std::filesystem::remove_all(aside);
  std::filesystem::create_directories(aside + "/files");
  directories::unpack(blobs, parcel, aside);
  std::filesystem::remove_all(directory);
  std::filesystem::rename(aside, directory);
  blobs.unshare(name() + "/" + std::to_string(trial));
}

void DirectoryTransfer::drop_all() const {
  Blobs blobs;
  blobs.unshare(name());
  blobs.collect();
}

}  // namespace troupe::sweep
