// Transfers directories as blobs between a sweep's controller and the nodes that cannot access them.
//
// The head keeps each archive under the sweep's name until it has arrived. Thread: any. Errors: those of
// Blobs, and InvalidArgument for a directory that exceeds the limits of actors/support/directories/tree.h.
#pragma once

#include <cstdint>
#include <string>

namespace troupe::sweep {

class DirectoryTransfer {
 public:
  explicit DirectoryTransfer(std::string sweep) : sweep_(std::move(sweep)) {}  // The controller's directory.

  // Both return the archive's blob. The program's directory is sent without the results of sweeps.
  std::string send_program(const std::string& directory) const;
  std::string send_trial(std::uint32_t trial,
                         const std::string& directory) const;  // Empty if it does not exist.
  void receive_trial(std::uint32_t trial, const std::string& archive_blob,
                     const std::string& directory) const;
  void drop_all() const;

 private:
  std::string name() const;

  std::string sweep_;
};

}  // namespace troupe::sweep
