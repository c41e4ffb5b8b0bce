// Prepares the directory, the command and the environment of a trial's process on one node.
//
// The worker owns it, and one thread at a time may use it. The methods throw Failure or
// std::filesystem_error.
#pragma once

#include <cstdint>
#include <string>

#include "actors/sweep/controller/messages.h"
#include "troupe/program.h"

namespace troupe::sweep {

// Tells the processes of a trial where to find each other.
struct Rendezvous {
  std::string address;  // Of the first node. It is empty for a trial on one node.
  std::uint16_t port = 0;
  int node_rank = 0;
};

class TrialSetup {
 public:
  // `directory` is the sweep's directory on this node.
  ProgramOptions prepare(const Plan& plan, const std::string& directory, const Assignment& trial,
                         const Rendezvous& rendezvous);

 private:
  std::string python_path_;
};

}  // namespace troupe::sweep
