// The files that make up a running program. docs/design/shipping.md explains how they reach the nodes. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

struct ProgramFile {
  std::string path;   // The absolute path on the driver's machine.
  std::string build;  // ElfFile::build
  std::uint64_t size = 0;

  std::string name() const { return path.substr(path.rfind('/') + 1); }
};

struct ProgramManifest {
  std::uint16_t machine = 0;       // ElfFile::machine
  std::vector<ProgramFile> files;  // The executable, followed by its shippable libraries.
};

// Returns whether a library belongs to the C library or the GPU driver, which must match the node's kernel.
bool is_host_library(std::string_view path);
// Returns whether a library is in a directory of the operating system's packages.
bool is_system_library(std::string_view path);

}  // namespace troupe
