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
  std::string blob;                // the list
  std::vector<std::string> blobs;  // all of it, the list first
  std::uint64_t bytes = 0;
  std::vector<std::string> outside_links;  // The paths of the symbolic links whose targets are outside.
};

inline constexpr std::uint64_t kMaxBytes = std::uint64_t{2} << 30;
inline constexpr std::size_t kMaxFiles = 20'000;

// A program's folder: without what Git ignores there, Git's own files, and `left_out`, a path inside of it.
// InvalidArgument: it is larger than the limits.
Tree pack(Blobs& blobs, const std::string& directory, const std::string& left_out = "");
// What a program has made: all its files, of any size. InvalidArgument: it has too many files.
Tree pack_all(Blobs& blobs, const std::string& directory);
void unpack(Blobs& blobs, const std::string& tree, const std::string& directory);

}  // namespace troupe::directories
