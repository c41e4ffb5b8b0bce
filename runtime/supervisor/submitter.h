// Passes settings of the submitting process to a job's supervisor, as entries of the job's environment, which
// the supervisor removes.
//
// Thread: any, except that adopt_process_settings() needs the process's only thread, because the umask and
// the resource limits belong to the whole process.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/os/account.h"

namespace troupe::node_tasks {

inline constexpr const char* kSettingsVariable = "TROUPE_SUBMITTER_SETTINGS_V1";
inline constexpr const char* kScriptVariable = "TROUPE_SUBMITTED_SCRIPT_V1";

// Returns the entry for the umask, the soft resource limits and the group of this process.
std::string process_settings_entry();
// Raises the limits of this process to the submitter's, as far as the hard limits allow. Without `account`,
// it takes the submitter's umask only if both are the same user, because the submitter could otherwise not
// read the job's files. The submitter's group becomes that of `account` if the account is a member of it.
void adopt_process_settings(std::vector<std::string>& environment, std::optional<Account>& account);

// Returns the entry for the current contents of a script, or nothing if the file cannot be read.
std::optional<std::string> script_entry(const std::string& path);
// Returns a note if the script has changed since script_entry().
std::optional<std::string> check_script(std::vector<std::string>& environment);

}  // namespace troupe::node_tasks
