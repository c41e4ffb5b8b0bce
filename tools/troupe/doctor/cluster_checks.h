// Runs the checks of `troupe doctor` on all nodes, with one actor on each node.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/troupe/doctor/checks.h"

namespace troupe::tools {

struct CheckedPlace {
  std::string node;  // Empty for this machine, or for the cluster as a whole.
  std::vector<CheckResult> results;
};

// `accounts` maps each user to a Unix account. Throws Failure if the head cannot be reached.
std::vector<CheckedPlace> check_cluster(const std::optional<std::string>& head, bool tests_bandwidth,
                                        const std::map<std::string, std::string>& accounts);

// In a worker process of `troupe doctor`, hosts its actors and does not return.
void host_doctor_actors(int argc, char** argv);

}  // namespace troupe::tools
