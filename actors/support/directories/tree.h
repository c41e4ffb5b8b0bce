// Stores a directory as blobs, in the format of core/blobs/directory_listing.h.
//
// Thread: any. Errors: InvalidArgument, NotFound, Failure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/blob.h"

namespace troupe::directories {

struct Tree {
  std::string blob;                // The directory listing.
  std::vector<std::string> blobs;  // The listing, followed by all other blobs.
  std::uint64_t bytes = 0;
  std::vector<std::string> outside_links;  // The paths of the symbolic links whose targets are outside.
};

inline constexpr std::uint64_t kMaxBytes = std::uint64_t{2} << 30;
inline constexpr std::size_t kMaxFiles = 20'000;

// Stores a program's directory without the files that Git ignores, Git's own files, and `left_out`, which is
// a path inside it. Throws InvalidArgument if it exceeds the size limits.
Tree pack(Blobs& blobs, const std::string& directory, const std::string& left_out = "");
// Like pack(), but it also leaves out what matches a pattern in the syntax of .gitignore, which requires Git.
Tree pack_without(Blobs& blobs, const std::string& directory, const std::vector<std::string>& patterns);
// Stores all files of a program's output, regardless of size. Throws InvalidArgument if there are too many.
Tree pack_all(Blobs& blobs, const std::string& directory);
void unpack(Blobs& blobs, const std::string& tree, const std::string& directory);

}  // namespace troupe::directories
