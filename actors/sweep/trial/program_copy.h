// A copy of the program's directory, for a node that cannot access the sweep's directories.
//
// The worker owns it, and the copy is removed with it, except for the files that trials have written there.
// One thread at a time may use it.
#pragma once

#include <string>

#include "actors/support/directories/temporary.h"
#include "actors/sweep/controller/controller.h"
#include "troupe/handle.h"

namespace troupe::sweep {

bool sees(const std::string& path);  // Returns whether this node can read the path.

class ProgramCopy {
 public:
  static bool is_needed(const std::string& sweep_directory, const Plan& plan);

  // Points `plan` to the copy. Throws InvalidArgument if the program's directory is too large.
  ProgramCopy(const Handle<SweepController>& controller, Plan& plan);
  ~ProgramCopy();
  ProgramCopy(const ProgramCopy&) = delete;
  ProgramCopy& operator=(const ProgramCopy&) = delete;
  // Returns the directory that replaces the sweep's directory on this node.
  const std::string& sweep_directory() const { return place_.path(); }

 private:
  directories::TemporaryDirectory place_;
};

}  // namespace troupe::sweep
