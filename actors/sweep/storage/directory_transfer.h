// Folders on their way between a sweep's conductor and nodes that do not see them, as blobs.
//
// The head keeps a parcel under a name of the sweep's until it has arrived. Thread: any. Errors: those of
// Blobs, and InvalidArgument for a folder beyond the limits of actors/support/directories/tree.h.
#pragma once

#include <cstdint>
#include <string>

namespace troupe::sweep {

class DirectoryTransfer {
 public:
  explicit DirectoryTransfer(std::string sweep)
      : sweep_(std::move(sweep)) {}  // its folder, where the conductor is

  // Both give the parcel. A program's folder goes without the results of sweeps.
  std::string send_program(const std::string& directory) const;
  std::string send_trial(std::uint32_t trial,
                         const std::string& directory) const;  // empty: there is no folder
  void receive_trial(std::uint32_t trial, const std::string& parcel, const std::string& directory) const;
  void drop_all() const;

 private:
  std::string name() const;

  std::string sweep_;
};

}  // namespace troupe::sweep
