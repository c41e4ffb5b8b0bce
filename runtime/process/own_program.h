// The executable and the shared libraries of this process, which a driver offers to the cluster.
//
// The first call opens the files, so a later rebuild does not change what is shipped. Thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/error.h"
#include "core/programs/manifest.h"

namespace troupe {

// The manifest has no files if the executable is an interpreter or is not readable.
const ProgramManifest& own_manifest();

// Returns the next piece of a file in the manifest, or an empty string at the end of the file.
Result<std::string> read_own_program_file(std::size_t index, std::uint64_t at);
std::uint64_t own_program_pieces_read();

}  // namespace troupe
