// Locates the journals of a node's durable actors in ROOT/NAME. Actors return to a node by its name, so the
// files outlive the directory of one run. It also chooses the name of a node that has been given none.
//
// Owner: AgentState. Thread: the control thread. The object locks the directory during its lifetime. Machines
// that share a home directory see each other's locks.
#pragma once

#include <string>

#include "core/os/fd.h"

namespace troupe {

class JournalHome {
 public:
  // `otherwise` is used if there is no root, or if the node's name is already in use.
  JournalHome(std::string root, std::string otherwise)
      : root_(std::move(root)), otherwise_(std::move(otherwise)) {}

  // Returns the host's name, or an empty string if another node has it. If a name that a head has chosen has
  // unused journals and the host's has none, it returns that name instead.
  std::string choose_name(const std::string& host);
  void release();
  const std::string& directory_of(const std::string& name);

 private:
  bool take(const std::string& name);
  bool take_for_host(const std::string& host);  // It also keeps other hosts from adopting the name.

  std::string root_, otherwise_;
  std::string directory_, name_;  // The locked directory and its node name.
  UniqueFd lock_;
};

}  // namespace troupe
