// Unix accounts, for a process that runs as root on behalf of users. Any thread may call these functions.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe {

struct Account {
  uid_t uid = 0;
  gid_t gid = 0;
  std::vector<gid_t> groups;
};

// Parses the numeric ID of an account or a group.
std::optional<uid_t> parse_account_id(std::string_view text);

// `name` is NAME, UID or UID:GID. It may block on a directory service. Root is refused.
Result<Account> find_account(const std::string& name);

// Gives up root for good, in the calling thread only. It makes only system calls, so a child of vfork() may
// use it. Returns false with errno set.
bool become_account(const Account& account);

// Lets the account open a pipe or a terminal again through /dev/stdout. Other files are left alone.
void give_stream_to(const Account& account, int descriptor);

// Returns whether the process exists and runs as the account.
bool is_process_of(const Account& account, pid_t pid);

// While this object exists, the calling thread accesses files with the account's permissions. Without an
// account, it has no effect. access() ignores it, and the thread must not start a process meanwhile.
class FileAccessAs {
 public:
  explicit FileAccessAs(const std::optional<Account>& account);
  ~FileAccessAs();
  FileAccessAs(const FileAccessAs&) = delete;

 private:
  bool is_active_;
  int death_signal_ = 0;
  std::vector<gid_t> groups_;
};

}  // namespace troupe
