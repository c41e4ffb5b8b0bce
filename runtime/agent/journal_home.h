// Where the files of a node's durable actors lie: ROOT/NAME. The actors come back to a node by its name, so
// the files outlive the folder of one run. A node without a name takes that of an earlier one that has left
// some.
//
// Owner: AgentState. Thread: the control thread. It holds a lock on the folder for as long as it lives;
// machines that share a home see each other's.
#pragma once

#include <string>

#include "core/os/fd.h"

namespace troupe {

class JournalHome {
 public:
  // Without a root all lies in `otherwise`, and so does what a node with a name in use has.
  JournalHome(std::string root, std::string otherwise)
      : root_(std::move(root)), otherwise_(std::move(otherwise)) {}

  std::string reclaim();  // a name that nobody uses and whose folder is not empty; or nothing
  void release();
  // The folder for the node of that name.
  const std::string& folder_of(const std::string& name);

 private:
  bool take(const std::string& name);

  std::string root_, otherwise_;
  std::string directory_, name_;  // of the lock
  UniqueFd lock_;
};

}  // namespace troupe
