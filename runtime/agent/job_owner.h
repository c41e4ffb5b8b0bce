// Prepares a node to run a job for a user (docs/design/security.md). Any thread may call these functions.
// They may block on the file system and on a directory service.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/auth/token.h"
#include "core/os/account.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {

struct JobOwner {
  std::string user;
  std::string claim;
  std::string token;               // The job's token.
  std::optional<Account> account;  // There is none if the agent does not run as root.
  // The owner's files on this node. The owner controls it, so the agent uses it only with FileAccessAs.
  std::string directory;
};

// Returns only the user, the account and the directory, which may not exist.
Result<JobOwner> find_job_owner(wire::Owner::Reader owner, const std::string& users_directory);
// Creates the owner's directory in `users_directory`. Fails if this node lacks the Unix account.
Result<JobOwner> prepare_job_owner(wire::Owner::Reader owner, const Token& cluster,
                                   const std::string& users_directory);

// Returns how this node fails to keep the jobs of users apart, or an empty string.
std::string describe_isolation_problem();

// Sets TROUPE_USER, and replaces a TROUPE_HOME that the owner cannot use on this node.
void set_owner_variables(std::vector<std::string>& environment, const JobOwner& owner);
// Returns those of the agent's variables that describe the machine, as NAME=value.
std::vector<std::string> machine_variables();
// Such a variable would be wrong with the value of another machine.
inline bool is_decided_by_node(std::string_view name) {
  return name == "CUDA_DEVICE_ORDER" || name == "NCCL_HOSTID";
}
// Adds the machine's variables, unless the job has its own and may decide them.
void inherit_machine_variables(std::vector<std::string>& environment);
// Replaces the TLS variables of the submitter or the agent with those that a job's process needs.
void set_tls_variables(std::vector<std::string>& environment);

}  // namespace troupe
