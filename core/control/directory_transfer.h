// Copies a directory of kept files (core/config/kept_files.h) to another machine: its regular files, with
// their permission to execute, and its symbolic links.
//
// Thread: that of the event loop. The files are used on the given thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/control/background.h"
#include "core/os/account.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

struct KeptDirectory {
  std::string name;
  std::string node;  // It is empty for the head.
  std::string path;
  wire::DirectorySource::Client source;  // It can be read once.
};

// Returns the directories in `parent` that are not hidden, and reads them with the rights of `account`.
kj::Promise<std::vector<KeptDirectory>> serve_directories(const std::shared_ptr<Background>& thread,
                                                          const std::string& parent, const std::string& node,
                                                          const std::optional<Account>& account = {});
void write_kept_directories(capnp::List<wire::KeptDirectory>::Builder to, std::vector<KeptDirectory>& from);
std::vector<KeptDirectory> read_kept_directories(capnp::List<wire::KeptDirectory>::Reader from);

// Creates `path`, which appears complete and synced, or not at all. It must not exist, or must be empty.
kj::Promise<void> receive_directory(const std::shared_ptr<Background>& thread,
                                    wire::DirectorySource::Client source, const std::string& path);

}  // namespace troupe
