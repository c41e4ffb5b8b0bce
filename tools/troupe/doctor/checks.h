// Checks the information gathered from machines. Pure functions.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/troupe/doctor/machine_info.h"

namespace troupe::tools {

struct CheckResult {
  enum class Status { ok, skipped, warning, error };

  std::string check;
  Status status = Status::ok;
  std::string detail;
  std::string fix;  // Empty if there is nothing to fix.
};
const char* name_of(CheckResult::Status status);

std::vector<CheckResult> check_machine(const MachineInfo& info);
// `nodes` is keyed by the node's name.
CheckResult check_nccl_versions(const std::map<std::string, MachineInfo>& nodes);
CheckResult check_torch_versions(const std::map<std::string, MachineInfo>& nodes);

}  // namespace troupe::tools
