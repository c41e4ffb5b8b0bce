// Runs trials that are commands. It supervises the process, enforces the limits, and reports the result.
//
// The worker owns it, and only the worker's thread may use it. It throws what Link throws, and ActorDied if
// another node of the trial is lost.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "actors/sweep/trial/link.h"
#include "actors/sweep/trial/trial_setup.h"
#include "troupe/future.h"
#include "troupe/network.h"

namespace troupe::sweep {

class ProgramRunner {
 public:
  // Starts the trial's command on another node. The result is the reason for its failure, or an empty string.
  using StartFollower = std::function<Future<std::string>(const Assignment&, const Rendezvous&)>;

  explicit ProgramRunner(std::vector<StartFollower> followers = {}) : followers_(std::move(followers)) {}
  // `directory` is the sweep's directory on this node.
  void run(const Plan& plan, const std::string& directory, const Assignment& trial, Link& link);

 private:
  std::vector<StartFollower> followers_;
  TrialSetup setup_;
  std::optional<ReservedPort> port_;
};

}  // namespace troupe::sweep
