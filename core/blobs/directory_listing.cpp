#include "core/blobs/directory_listing.h"

#include <fmt/core.h>

#include <filesystem>
#include <sstream>

#include "core/http/message.h"

namespace troupe {

Result<void> unpack_listing(const std::string& listing, const LocateBlob& locate,
                            const std::string& directory) {
  namespace fs = std::filesystem;
  std::istringstream in(listing);
  std::string line;
  if (!std::getline(in, line) || line != kDirectoryListingFormat)
    return Error(ErrorKind::mismatch, "the directory was uploaded by a newer version of Troupe");
  for (std::string kind, source, path; in >> kind >> source >> path;) {
    fs::path target = fs::path(directory) / decode_url(path);
    if (target.lexically_relative(directory).begin()->string() == "..")
      return Error(ErrorKind::invalid_argument,
                   fmt::format("the path {} is outside the uploaded directory", path));
    fs::create_directories(kind == "d" ? target : target.parent_path());
    if (kind == "d") continue;
    if (kind == "l") {
      fs::create_symlink(decode_url(source), target);
      continue;
    }
    fs::copy_file(locate(source), target);
    fs::permissions(target,
                    kind == "x" ? fs::perms::owner_all : fs::perms::owner_read | fs::perms::owner_write);
  }
  return {};
}

}  // namespace troupe
