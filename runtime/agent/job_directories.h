// Replaces the directories in a job's environment that are of no use on this node. Any thread may call these
// functions. They may block on the file system and on a directory service.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/os/account.h"

namespace troupe {

// Makes TMPDIR name a writable directory, because `rm -r $TMPDIR/*` is harmful without one. It creates the
// directory if its parent exists, and otherwise selects /tmp. Returns a note if TMPDIR was set but unusable.
std::optional<std::string> provide_temporary_directory(std::vector<std::string>& environment,
                                                       const std::optional<Account>& account,
                                                       const std::string& node_name);

// If the account cannot write to HOME but can write to its own home directory, sets HOME, USER and LOGNAME to
// the account's values, and returns a note that says so.
std::optional<std::string> replace_foreign_home(std::vector<std::string>& environment,
                                                const std::optional<Account>& account);

}  // namespace troupe
